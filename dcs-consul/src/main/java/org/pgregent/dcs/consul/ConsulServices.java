package org.pgregent.dcs.consul;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import java.time.Duration;
import java.util.stream.Stream;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.Service;
import org.pgregent.dcs.spi.ServiceRegistry;

/**
 * Registers services with the Consul agent, which publishes them in the catalog. The request is built here because the
 * consul-api library cannot set the TLS server name of a health check.
 */
final class ConsulServices implements ServiceRegistry {

    private final ConsulHttp http;
    private final String section;
    private final ConsulSettings.Registration registration;

    ConsulServices(ConsulHttp http, String section, ConsulSettings.Registration registration) {
        this.http = http;
        this.section = section;
        this.registration = registration;
    }

    @Override
    public void register(Service service, Duration timeout) throws DcsException {
        ConsulHttp.RawResponse answer =
                http.put("/v1/agent/service/register", json(service).toString(), DcsDeadline.in(timeout));
        if (answer.status() == 400 && answer.body().contains("TLSServerName")) {
            throw new DcsRefusedException(
                    section + ".service_check_tls_server_name is not supported by this Consul version ("
                            + answer.body().strip() + "); remove the setting, or use Consul 1.9 or newer");
        }
        if (answer.status() != 200) {
            throw http.errorClassifier().failure(answer.status(), answer.body(), true);
        }
    }

    private JsonObject json(Service service) {
        JsonArray tags = new JsonArray();
        Stream.concat(registration.tags().stream(), service.tags().stream())
                .distinct()
                .forEach(tags::add);
        JsonObject check = new JsonObject();
        check.addProperty("HTTP", service.check().toString());
        check.addProperty("Interval", registration.checkInterval());
        check.addProperty("DeregisterCriticalServiceAfter", Sessions.inSeconds(service.forgottenAfter()));
        registration.checkTlsServerName().ifPresent(name -> check.addProperty("TLSServerName", name));
        JsonObject json = new JsonObject();
        json.addProperty("ID", service.id());
        json.addProperty("Name", service.name());
        json.addProperty("Address", service.host());
        json.addProperty("Port", service.port());
        json.add("Tags", tags);
        // Keep tags that other tools add to the service in the catalog.
        json.addProperty("EnableTagOverride", true);
        json.add("Check", check);
        return json;
    }

    @Override
    public void deregister(String id, Duration timeout) throws DcsException {
        try {
            http.call(client -> client.agentServiceDeregister(ConsulHttp.encoded(id)), DcsDeadline.in(timeout));
        } catch (DcsRefusedException e) {
            // Newer Consul versions answer 404 if the service is not registered, which is not an error here.
            if (!String.valueOf(e.getMessage()).contains("Unknown service")) {
                throw e;
            }
        }
    }
}
