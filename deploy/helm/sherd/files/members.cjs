// Refuses to delete pods whose nodes are members of the cluster, or may become members at any moment.
const { resolveSrv } = require("node:dns/promises");
const { once } = require("node:events");
const { connect } = require("node:net");
const { setTimeout: sleep } = require("node:timers/promises");
const { report, sherd } = require("./sherd.cjs");

/** Kubernetes' DNS may cache an answer for 30 s. */
const DNS_CACHE_MS = 35_000;
/** A NetworkPolicy drops the packets, so an attempt to connect may get no answer. */
const CONNECT_MS_MAX = 2_000;
/** A removed node runs for less than this many seconds after each restart. */
const RUNNING_S_MIN = 10;
/** Each node keeps 200 events of a kind, and a removal is recorded by all of them. */
const EVENTS_MAX = 1_000;

const podOf = (record) => record.name.split(".")[0];

/** Returns a record for each pod that has an address, also for those that `kubectl scale` has added. */
const listPods = ({ domain }) =>
  resolveSrv(`_peer._tcp.${domain}.`).catch((error) => {
    if (error.code === "ENOTFOUND" || error.code === "ENODATA") return [];
    throw new Error(`The pods cannot be listed: ${error.message}.`);
  });

async function isListening({ name, port }) {
  const socket = connect({ host: name, port, signal: AbortSignal.timeout(CONNECT_MS_MAX) });
  const [{ status }] = await Promise.allSettled([once(socket, "connect")]);
  socket.destroy();
  return status === "fulfilled";
}

/** A joining node keeps its peer port open, whereas a removed one exits. */
async function keepsRunning(record) {
  for (let seconds = 0; seconds < RUNNING_S_MIN; seconds++) {
    if (!(await isListening(record))) return false;
    await sleep(1_000);
  }
  return true;
}

/** Returns the names of the nodes whose removal the event log shows. A log that cannot be read shows none. */
function removedNodes() {
  const { stdout, stderr } = sherd(["events", "--kind=members", `--count=${EVENTS_MAX}`, "--json"]);
  process.stderr.write(stderr);
  const events = stdout.split("\n").filter(Boolean);
  return new Set(events.flatMap((line) => /^(\S+) has left the cluster$/.exec(JSON.parse(line).text)?.[1] ?? []));
}

function refuseMembers({ name, namespace, replicaCount }, isDropped) {
  let status;
  try {
    status = report(["status"]);
  } catch (error) {
    throw new Error(`The change deletes pods, and the cluster cannot be asked whether it still needs them.
Keep replicaCount until the cluster answers, and do not change the password or TLS at the same time.\n${error.message}`);
  }
  const members = status.nodes.map((node) => node.name).filter(isDropped);
  if (members.length === 0) return;
  const exec = `  kubectl -n ${namespace} exec ${name}-0 -- sherd`;
  throw new Error(`replicaCount ${replicaCount} would leave out members of the cluster, which can cost a quorum: ${members.join(", ")}.
Keep replicaCount, or first move their data to the other nodes:
${members.map((member) => `${exec} cluster remove ${member}\n${exec} wait --ready`).join("\n")}
Then repeat the change. Once those pods are gone and \`sherd status\` does not list them, delete their volume claims.`);
}

/** The arguments are the `release.json` of the present and of the next revision. */
async function checkMembers(live, target) {
  const { name, namespace, replicaCount } = target;
  const isDropped = (pod) => pod.startsWith(`${name}-`) && Number(pod.slice(name.length + 1)) >= replicaCount;
  const planned = Array.from({ length: live.replicaCount }, (_, at) => `${name}-${at}`);
  let records = await listPods(target);
  const dropped = [...planned, ...records.map(podOf)].filter(isDropped);
  if (dropped.length === 0) return;
  refuseMembers(target, isDropped);
  // A pod that has no address may be unschedulable, or may have just been started.
  if (dropped.some((pod) => !records.map(podOf).includes(pod))) {
    await sleep(DNS_CACHE_MS);
    records = await listPods(target);
  }
  if (records.length === 0) throw new Error(`The change deletes pods, and DNS lists none under ${target.domain}.`);
  const removed = removedNodes();
  const joining = [];
  for (const record of records.filter((one) => isDropped(podOf(one)))) {
    if (!removed.has(podOf(record)) || (await keepsRunning(record))) joining.push(podOf(record));
  }
  // A node may have joined meanwhile.
  refuseMembers(target, isDropped);
  if (joining.length === 0) return;
  throw new Error(`replicaCount ${replicaCount} would delete pods that may still be joining the cluster: ${joining.join(", ")}.
Wait until \`sherd status\` lists them, remove them with \`sherd cluster remove\`, and repeat the change.
Only if their logs show that they cannot join, or have been removed, run this first:
  kubectl -n ${namespace} scale statefulset ${name} --replicas ${replicaCount}`);
}

module.exports = { checkMembers };
