// The status page. It polls two documents of the agent that served it.

// The agent answers "cluster" from memory. For "health", every member connects to its PostgreSQL, so it is read less often.
const CLUSTER_INTERVAL_MS = 1000;
const HEALTH_INTERVAL_MS = 10000;
const REQUEST_TIMEOUT_MS = 10000;

const ROLES = {
  leader: "primary",
  standby_leader: "standby leader",
  sync_standby: "synchronous standby",
  quorum_standby: "quorum standby",
  replica: "standby",
};
const PHASES = { without_leader: "without a leader" };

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
  if (next.innerHTML !== target.innerHTML) {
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

function leads(member) {
  return member.role.endsWith("leader");
}

function memberTree(member) {
  const works = member.state === (member.role === "leader" ? "running" : "streaming");
  const synchronous = member.role.endsWith("_standby");
  const standbys = cluster.members.filter((other) => cluster.upstreams[other.name] === member.name);
  const lag = typeof member.replay_lag === "number" ? member.replay_lag : member.lag;
  const link = `${synchronous ? "synchronous" : "asynchronous"}, lag ${typeof lag === "number" ? size(lag) : "unknown"}`;
  return element("li", "",
    member.name in cluster.upstreams
      && element("div", `link note ${works ? (synchronous ? "ok" : "") : "warning"}`, element("span", "", works ? link : "not streaming")),
    element("div", `member ${works ? (leads(member) ? "leader" : "ok") : "warning"}`,
      element("b", "", member.name),
      element("span", "label", ROLES[member.role]),
      note(member.state, member.timeline && `timeline ${member.timeline}`, member.pending_restart && "pending restart"),
      note(member.host && `${member.host}:${member.port}`),
      note(...Object.entries(member.tags ?? {}).map(([name, value]) => `${name}: ${value}`))),
    standbys.length > 0 && element("ul", "", ...standbys.map(memberTree)));
}

function absentMember(name) {
  return element("li", "", element("div", "member absent warning", element("b", "", name), element("span", "label", "absent")));
}

function leaderChange(change) {
  const phases = Object.entries(change.phases ?? {});
  const total = phases.reduce((sum, [, seconds]) => sum + seconds, 0);
  return row("leader",
    `Timeline ${change.timeline + 1}`,
    [
      change.leader && `${change.leader} was promoted`,
      change.at && new Date(change.at).toLocaleString([], { dateStyle: "medium", timeStyle: "long" }),
    ].filter(Boolean).join(", "),
    change.cause ?? `${cluster.reported_by} did not see this change; 'regentctl history --causes' asks all members.`,
    phases.length > 0
      && `${total.toFixed(2)} s: ${phases.map(([name, seconds]) => `${PHASES[name] ?? name} ${seconds.toFixed(2)} s`).join(", ")}`);
}

function showCluster() {
  document.title = `${cluster.scope} · pgregent`;
  show("source", `Cluster ${cluster.scope}, as seen by ${cluster.reported_by}${cluster.pause ? ". It is paused" : ""}.`);
  const roots = cluster.members.filter((member) => !(member.name in cluster.upstreams));
  show("topology",
    element("ul", "", ...roots.map(memberTree), ...cluster.absent.map(absentMember)),
    !cluster.dcs_reachable && element("p", "warning label", "The DCS does not answer. This is the last known topology."));
  const candidates = cluster.candidates.filter(({ name }) => !cluster.members.some((member) => member.name === name && leads(member)));
  show("candidates",
    ...candidates.map(({ name, eligible, because, slots }) => row(eligible ? "ok" : "warning",
      name, `${eligible ? "could" : "could not"}, because ${because}${slots ? `; ${slots}` : ""}.`)),
    candidates.length === 0 && row("note", "", "No standby is known."));
  show("history",
    ...cluster.leader_changes.map(leaderChange),
    cluster.leader_changes.length === 0 && row("note", "", "No leader change is recorded."));
}

function showHealth(health) {
  document.getElementById("outlook").className = health.status;
  show("outlook", `${health.if_primary_fails}.`.replace(/(\d) s\b/, "$1\u00a0s"));
  show("problems",
    ...health.problems.map(({ severity, problem, remedy }) =>
      row(severity, severity === "critical" ? "Critical" : "Warning", `${problem}.`, `${remedy}.`)),
    health.problems.length === 0 && row("ok", "OK", "No problems were found."));
}

function otherPages() {
  return (cluster?.members ?? [])
    .filter((member) => member.name !== cluster.reported_by && /^https?:\/\//.test(member.api_url))
    .map((member) => Object.assign(element("a", "", member.name), { href: member.api_url.replace(/\/patroni\/?$/, "/regent/") }));
}

function showFailure(error) {
  const others = otherPages();
  document.body.className = "stale";
  show("stale",
    `The agent does not answer (${error.message}).`,
    answeredAt && ` This page shows the state at ${answeredAt.toLocaleTimeString()}.`,
    others.length > 0 && " Try another member:",
    ...others);
}

async function read(name) {
  // A relative address would inherit a user name and password from the page's address, and fetch rejects those.
  const response = await fetch(new URL(name, location.origin + location.pathname), {
    cache: "no-store",
    signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
  });
  if (!response.ok) {
    throw new Error(`status ${response.status}`);
  }
  return response.json();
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
    showCluster();
  } catch (error) {
    showFailure(error);
  }
}

async function updateHealth() {
  if (performance.now() < healthDueAt) {
    return;
  }
  healthDueAt = performance.now() + HEALTH_INTERVAL_MS;
  try {
    showHealth(await read("health"));
  } catch (error) {
    healthDueAt = 0;
    document.getElementById("outlook").className = "warning";
    show("outlook", "The state of the cluster is unknown.");
    show("problems", row("warning", "Warning", `The health check failed (${error.message}).`));
  }
}

async function repeat(update) {
  for (;;) {
    if (!document.hidden) {
      await update();
    }
    await new Promise((resolve) => setTimeout(resolve, CLUSTER_INTERVAL_MS));
  }
}

// The loops are separate, because a health check takes seconds while a machine is lost.
repeat(updateCluster);
repeat(updateHealth);
