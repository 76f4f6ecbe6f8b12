package org.pgregent.it;

import java.security.InvalidKeyException;
import java.security.NoSuchAlgorithmException;
import java.security.Provider;
import java.security.Security;
import java.security.spec.InvalidKeySpecException;
import java.security.spec.KeySpec;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import javax.crypto.SecretKey;
import javax.crypto.SecretKeyFactory;
import javax.crypto.SecretKeyFactorySpi;
import javax.crypto.spec.PBEKeySpec;
import javax.crypto.spec.SecretKeySpec;

/**
 * Caches the keys that SCRAM derives from passwords, because deriving one takes 20 ms of CPU time and the tests log in
 * very often. It is a security provider for the whole JVM and keeps passwords, so the product does not use it.
 */
final class ScramKeyCache extends SecretKeyFactorySpi {

    private static final String ALGORITHM = "PBKDF2WithHmacSHA256";
    private static final int KEYS_MAX = 32;
    private static final Map<List<Object>, SecretKey> KEYS = new ConcurrentHashMap<>();

    private final SecretKeyFactory original;

    private ScramKeyCache(SecretKeyFactory original) {
        this.original = original;
    }

    /** A JVM that accepts only signed providers ignores this one, and then derives the key at each login. */
    public static void install() {
        Security.insertProviderAt(new CachingProvider(), 1);
    }

    @Override
    protected SecretKey engineGenerateSecret(KeySpec spec) throws InvalidKeySpecException {
        if (!(spec instanceof PBEKeySpec password)) {
            return original.generateSecret(spec);
        }
        List<Object> id = List.of(
                new String(password.getPassword()),
                Arrays.toString(password.getSalt()),
                password.getIterationCount(),
                password.getKeyLength());
        SecretKey key = KEYS.get(id);
        if (key == null) {
            key = original.generateSecret(spec);
            if (KEYS.size() >= KEYS_MAX) {
                KEYS.clear();
            }
            KEYS.put(id, key);
        }
        // The caller gets a copy, because it may destroy its key.
        return new SecretKeySpec(key.getEncoded(), ALGORITHM);
    }

    @Override
    protected KeySpec engineGetKeySpec(SecretKey key, Class<?> type) throws InvalidKeySpecException {
        return original.getKeySpec(key, type);
    }

    @Override
    protected SecretKey engineTranslateKey(SecretKey key) throws InvalidKeyException {
        return original.translateKey(key);
    }

    private static final class CachingProvider extends Provider {

        CachingProvider() {
            super("pgregent", "1", "Caches SCRAM keys");
            putService(new Service(this, "SecretKeyFactory", ALGORITHM, ScramKeyCache.class.getName(), null, null) {
                @Override
                public Object newInstance(Object unused) throws NoSuchAlgorithmException {
                    for (Provider other : Security.getProviders()) {
                        if (!(other instanceof CachingProvider) && other.getService(getType(), ALGORITHM) != null) {
                            return new ScramKeyCache(SecretKeyFactory.getInstance(ALGORITHM, other));
                        }
                    }
                    throw new NoSuchAlgorithmException(ALGORITHM);
                }
            });
        }
    }
}
