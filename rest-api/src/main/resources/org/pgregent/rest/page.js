// The status page. It polls two documents of the agent that served it.

// The agent answers "cluster" from memory. For "health", every member connects to its PostgreSQL, so it is read less often.
const CLUSTER_INTERVAL_MS = 1000;
const HEALTH_INTERVAL_MS = 3000;
const HIDDEN_INTERVAL_MS = 15000;
const REQUEST_TIMEOUT_MS = 5000;
// An older report is not shown, for example after the computer has slept.
const HEALTH_AGE_MAX_MS = HEALTH_INTERVAL_MS + 2 * REQUEST_TIMEOUT_MS;

const ROLES = {
  leader: "primary",
  standby_leader: "standby leader",
  sync_standby: "synchronous standby",
  quorum_standby: "quorum standby",
  replica: "standby",
};
const TONES = { OK: "ok", DEGRADED: "warning", DOWN: "critical" };
const FAULTS = {
  stopped: "not running",
  hangs: "hangs",
  read_only: "read-only",
  wraparound: "refuses writes",
  waits_for_standby: "commits wait",
  waits_for_disk: "cannot write",
};

const shown = new Map();
let runbook = "";
let health;
let checkedAt;
let cluster;
let answeredAt;
let healthDueAt = 0;

/** Strings become text nodes and are never parsed as HTML, because names and messages come from the DCS. */
function element(tag, className, ...children) {
  const node = document.createElement(tag);
  node.className = className;
  node.append(...children.filter(Boolean));
  return node;
}

/** Leaves unchanged content in place, so that the user can select and copy it. */
function show(id, ...children) {
  const target = document.getElementById(id);
  const next = element("div", "", ...children);
  if (next.innerHTML !== shown.get(id)) {
    shown.set(id, next.innerHTML);
    target.replaceChildren(...next.childNodes);
  }
}

function note(...parts) {
  return element("div", "note", parts.filter(Boolean).join(" · "));
}

function row(tone, label, text, ...notes) {
  return element("li", tone, label && element("span", "label", label), text, ...notes.filter(Boolean).map((each) => note(each)));
}

function size(bytes) {
  const units = ["bytes", "kB", "MB", "GB", "TB"];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${Math.round(bytes / 1024 ** power)} ${units[power]}`;
}

function address(member, port) {
  return `${member.host.includes(":") ? `[${member.host}]` : member.host}:${port}`;
}

function leads(member) {
  return member.role.endsWith("leader");
}

/** A member key outlives its machine, so it is drawn as current only if the health report confirms it. */
function doubt(member) {
  const node = health?.nodes[member.name];
  if (!node) {
    return "not checked";
  } else if (!node.answers) {
    return node.postgres === "stopped" ? "does not answer" : "without an agent";
  }
  const agrees = cluster.dcs_reachable && (node.postgres === "commits") === (member.role === "leader");
  return FAULTS[node.postgres] ?? (!agrees && (node.postgres === "commits" ? "accepts writes" : "read-only"));
}

function memberTree(member) {
  const node = health?.nodes[member.name];
  const actual = doubt(member);
  const upstream = health?.nodes[cluster.upstreams[member.name]];
  const cutOff = ["stopped", "hangs"].includes(upstream?.postgres);
  const works = !actual && !cutOff && member.state === (member.role === "leader" ? "running" : "streaming");
  const tone = works ? (leads(member) ? "leader" : "ok") : !node ? "" : node.postgres in FAULTS ? "critical" : "warning";
  const synchronous = member.role.endsWith("_standby");
  const standbys = cluster.members.filter((other) => cluster.upstreams[other.name] === member.name);
  const lag = typeof member.replay_lag === "number" ? member.replay_lag : member.lag;
  const link = `${synchronous ? "synchronous" : "asynchronous"}, lag ${typeof lag === "number" ? size(lag) : "unknown"}`;
  return element("li", "",
    member.name in cluster.upstreams
      && element("div", `link note ${works ? (synchronous ? "ok" : "") : "warning"}`, element("span", "", works ? link : actual ? "unknown" : "not streaming")),
    element("div", `member ${tone} ${node?.answers ? "" : "absent"}`,
      element("b", "", member.name),
      element("span", "label", actual || ROLES[member.role]),
      actual
        ? note(`last known role: ${ROLES[member.role]}`)
        : note(!cutOff && member.state, member.timeline && `timeline ${member.timeline}`, member.pending_restart && "pending restart"),
      note(member.host && address(member, member.port), node?.pooler_port && `pooler ${node.pooler_port}`),
      note(node?.version && `PostgreSQL ${node.version}`, node?.disk_free >= 0 && `${size(node.disk_free)} free`),
      note(...Object.entries(member.tags ?? {}).map(([name, value]) => `${name}: ${value}`))),
    standbys.length > 0 && element("ul", "", ...standbys.map(memberTree)));
}

function absentMember(name) {
  return element("li", "", element("div", "member absent critical", element("b", "", name), element("span", "label", "absent")));
}

function eventRow(event) {
  const tone = event.category === "leader" ? "leader" : TONES[event.health?.state] ?? "";
  return element("li", tone,
    element("time", "note", new Date(event.time).toLocaleString([], { dateStyle: "medium", timeStyle: "medium" })),
    element("div", "",
      element("span", "label", capitalized(event.category)),
      event.summary,
      ...event.details.map((line) => note(line)),
      note(event.duration_millis >= 0 && `took ${(event.duration_millis / 1000).toFixed(1)} s`, event.caller && `by ${event.caller}`)));
}

function showCluster() {
  show("scope", cluster.scope);
  const roots = cluster.members.filter((member) => !(member.name in cluster.upstreams));
  show("topology",
    element("ul", "", ...roots.map(memberTree), ...cluster.absent.map(absentMember)),
    !cluster.dcs_reachable && element("p", "warning label", "The DCS does not answer. This is the last known topology."));
  const current = cluster.dcs_reachable && health;
  const candidates = cluster.candidates
    .filter(({ name }) => current && cluster.members.some((member) => member.name === name && !leads(member) && !doubt(member)));
  show("candidates",
    ...candidates.map(({ name, eligible, because, slots }) => row(eligible ? "ok" : "warning",
      name, `${eligible ? "could" : "could not"}, because ${because}${slots ? `; ${slots}` : ""}.`)),
    candidates.length === 0 && row("note", "", current ? "No standby is available." : "This is not known now."));
  showFacts();
  show("history",
    ...cluster.events.map(eventRow).reverse(),
    cluster.events.length === 0 && row("note", "", "No event is recorded."));
}

function showFacts() {
  const nodes = Object.values(health?.nodes ?? {});
  const poolers = nodes.filter((node) => node.pooler_port);
  const url = (port, options) => element("code", "", `postgresql://${cluster.members.filter((member) => member.host)
    .map((member) => address(member, port ?? member.port)).join(",")}/postgres?${options}connect_timeout=3&keepalives_idle=5&keepalives_interval=1&tcp_user_timeout=10000`);
  show("facts",
    row("", "Any driver", element("code", "", "regentctl url")),
    cluster.members.length > 0 && row("", "Direct (libpq)", url(null, "target_session_attrs=read-write&")),
    health && row("", "Pooler (libpq)", poolers.length > 0 ? url(poolers[0].pooler_port, "") : "none is serving"),
    health?.dcs_servers > 0 && row("", "DCS", `${health.dcs_serving} of ${health.dcs_servers} servers form a quorum`),
    row("", "Backup", nodes.find((node) => node.backup)?.backup ?? "unknown"),
    row("", "Agent", `pgregent ${cluster.version}`));
}

function problemRow({ check, severity, problem, remedy }) {
  const item = row(severity, capitalized(severity), `${problem}.`, `${remedy}.`);
  const entry = runbook.split(/^#{2,3} /m).find((section) => section.replaceAll("`", "").startsWith(`${check}\n`));
  if (entry) {
    const text = entry.replace(/^.*/, "").replace(/^```.*\n/gm, "").trim();
    item.append(element("details", "", element("summary", "", `Runbook: ${check}`), element("pre", "", text)));
  }
  return item;
}

function capitalized(text) {
  return text[0].toUpperCase() + text.slice(1);
}

function showAll() {
  if (!document.hidden && Date.now() - checkedAt > HEALTH_AGE_MAX_MS) {
    health = undefined;
  }
  const state = health?.state ?? (checkedAt || document.body.className ? "UNKNOWN" : "Checking…");
  const banner = document.getElementById("banner");
  banner.className = TONES[state] ?? "";
  document.title = `${state} · ${cluster?.scope ?? "pgregent"}`;
  document.getElementById("icon").href = "data:image/svg+xml,<svg xmlns='http://www.w3.org/2000/svg' viewBox='-1 -1 2 2'>"
    + `<circle r='1' fill='${getComputedStyle(banner).backgroundColor}'/></svg>`;
  show("state", state);
  show("summary", health && `${state === "DOWN" ? capitalized(health.summary) : health.summary}.`);
  show("outlook", health && `${health.forecast}.`);
  show("source", health && `Updated at ${checkedAt.toLocaleTimeString()} by ${health.reported_by}`);
  show("problems",
    ...health?.problems.map(problemRow) ?? [row("note", "", "There is no current report.")],
    health?.problems.length === 0 && row("ok", "OK", "No problems were found."));
  if (cluster) {
    showCluster();
  }
}

function otherPages() {
  return (cluster?.members ?? [])
    .filter((member) => member.name !== cluster.reported_by && /^https?:\/\//.test(member.api_url))
    .map((member) => Object.assign(element("a", "", member.name), { href: member.api_url.replace(/\/patroni\/?$/, "/regent/") + location.hash }));
}

function showFailure(error) {
  const others = otherPages();
  health = undefined;
  healthDueAt = 0;
  document.body.className = "stale";
  show("stale",
    error.refused ? error.message : `The agent does not answer (${error.message}).`,
    answeredAt && ` This page shows the state at ${answeredAt.toLocaleTimeString()}.`,
    others.length > 0 && " Try another member:",
    ...others);
}

async function read(name) {
  // The token is in the fragment, which the browser sends to no server or proxy log.
  const token = new URLSearchParams(location.hash.slice(1)).get("token");
  // A relative address would inherit a user name and password from the page's address, and fetch rejects those.
  const response = await fetch(new URL(name, location.origin + location.pathname), {
    cache: "no-store",
    headers: token ? { Authorization: `Bearer ${token}` } : {},
    signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
  });
  if (response.status === 401 || response.status === 403) {
    const advice = "This page needs a valid token. Run 'regentctl page' on a node, and open the address that it prints.";
    throw Object.assign(new Error(response.status === 401 ? advice : await response.text()), { refused: true });
  } else if (!response.ok) {
    throw new Error(`status ${response.status}`);
  }
  return name.endsWith(".md") ? response.text() : response.json();
}

/** Returns a value that changes when the health report is likely to change. */
function summary(state) {
  return JSON.stringify([state?.dcs_reachable, state?.pause, state?.members.map((member) => [member.name, member.role, member.state])]);
}

async function updateCluster() {
  try {
    const next = await read("cluster");
    if (summary(next) !== summary(cluster)) {
      healthDueAt = 0;
    }
    cluster = next;
    answeredAt = new Date();
    document.body.className = "";
    show("stale");
    runbook ||= await read("runbook.md");
  } catch (error) {
    showFailure(error);
  }
}

async function updateHealth() {
  if (performance.now() < healthDueAt) {
    return;
  }
  healthDueAt = performance.now() + (document.hidden ? HIDDEN_INTERVAL_MS : HEALTH_INTERVAL_MS);
  try {
    health = await read("health");
  } catch {
    health = undefined;
    healthDueAt = 0;
  }
  checkedAt = new Date();
}

/** A hidden tab is updated too, because its title shows the state. */
async function repeat(update) {
  for (;;) {
    showAll();
    await update();
    showAll();
    await new Promise((resolve) => setTimeout(resolve, CLUSTER_INTERVAL_MS));
  }
}

document.addEventListener("visibilitychange", () => {
  healthDueAt = 0;
  showAll();
});
// The loops are separate, because a health check takes seconds while a machine is lost.
repeat(updateCluster);
repeat(updateHealth);
