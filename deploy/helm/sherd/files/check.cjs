// Runs before Helm upgrades or rolls back a release, and fails if the change would harm the running cluster.
// /target has the revision that is to be applied, and /live has the ConfigMaps of the present one.
const { resolveSrv } = require("node:dns/promises");
const { readFileSync } = require("node:fs");
const { join } = require("node:path");
const { rotatePassword } = require("./password.cjs");
const { Connection, main, readIfExists, report, sherd, Unreachable } = require("./sherd.cjs");

const SHARDS_DEFAULT = 5;

/** The volumes are mounted beside that of the scripts. */
const mounted = (path) => join(process.argv[1], "../..", path);

const isRollback = process.argv[2] === "rollback";
const target = JSON.parse(readFileSync(mounted("target/release.json"), "utf8"));
/** A release of the 0.6.0 chart has no such file. */
const live = JSON.parse(readIfExists(mounted("live/current/release.json")) ?? "{}");
const { name, namespace } = target;

function checkSettings() {
  const { status, stderr } = sherd(["config", "node", "--config", mounted("target/sherd.yaml"), "--name", `${name}-0`]);
  if (status !== 0) throw new Error(`The nodes would not start with these settings.\n${stderr}`);
}

/** The numbers of shards with which a volume may have been created for a node to accept this file. */
function acceptedShards({ shards, preset, nodes, replicas }) {
  const recommended = Math.ceil(nodes.length / replicas);
  return shards === (preset ? recommended : SHARDS_DEFAULT) ? [SHARDS_DEFAULT, recommended] : [shards];
}

function checkBootstrap(before) {
  const after = JSON.parse(readFileSync(mounted("target/cluster.json"), "utf8"));
  if (isRollback && before.begun && !after.begun) {
    throw new Error(`That revision lacks bootstrap.done, so pods that lose their volumes could form an empty cluster.
Choose a later one, or upgrade with its values and bootstrap.done=true.`);
  }
  const keepsShards =
    acceptedShards(before).every((shards) => acceptedShards(after).includes(shards)) ||
    (before.shards === after.shards && !before.preset);
  const changes = [
    ["bootstrap.id", before.cluster, after.cluster],
    ["bootstrap.nodes", before.nodes.length, after.nodes.length],
    ["bootstrap.replicas", before.replicas, after.replicas],
    ["bootstrap.shards", before.shards, keepsShards ? before.shards : after.shards],
    ["clusterDomain", ...[before, after].map(({ nodes }) => nodes[0].host.split(".svc.").at(-1))],
  ].filter(([, from, to]) => from !== to);
  if (changes.length === 0) return;
  throw new Error(`${changes.map(([value, from, to]) => `${value} cannot change from ${from} to ${to}.`).join("\n")}
A pod would refuse its volume at its next start. Keep the present values. \`sherd cluster reshard\` and
\`sherd cluster replicas\` change a running cluster, and replicaCount adds pods.
Only if the pods already refuse the present values, and the new ones are those that created the volumes, add --no-hooks.`);
}

async function checkRestore() {
  if (!target.restores || live.restores) return;
  if (isRollback) throw new Error("That revision restores a backup, and would stop the backups. Choose a later one.");
  const connection = new Connection();
  try {
    for (const password of [process.env.SHERD_PASSWORD, process.env.PREVIOUS_PASSWORD]) {
      if (password && (await connection.signIn(password))) break;
    }
    if (!(await connection.hasKeys())) return;
    throw new Error(`The cluster has keys, and restore.from would stop its backups. A restore needs an empty cluster.
Leave restore.from empty, and keep bootstrap.done (docs/run/kubernetes.md#restoring).`);
  } catch (error) {
    // Pods that have lost their volumes do not answer until this upgrade unsets bootstrap.done.
    if (!(error instanceof Unreachable)) throw error;
  } finally {
    connection.close();
  }
}

const isDropped = (pod) => pod.startsWith(`${name}-`) && Number(pod.slice(name.length + 1)) >= target.replicaCount;

/** DNS also knows the pods that `kubectl scale` or the 0.6.0 chart has added. */
async function dropsPods() {
  if (live.replicaCount > target.replicaCount) return true;
  const records = await resolveSrv(`_peer._tcp.${target.domain}.`).catch((error) => {
    if (error.code === "ENOTFOUND" || error.code === "ENODATA") return [];
    throw new Error(`The pods cannot be listed: ${error.message}.`);
  });
  return records.some((record) => isDropped(record.name.split(".")[0]));
}

async function checkMembers() {
  if (!(await dropsPods())) return;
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
  throw new Error(`replicaCount ${target.replicaCount} would leave out members of the cluster, which can cost a quorum: ${members.join(", ")}.
Keep replicaCount, or first move their data to the other nodes:
${members.map((member) => `${exec} cluster remove ${member}\n${exec} wait --ready`).join("\n")}
Then repeat the change. Once those pods are gone and \`sherd status\` does not list them, delete their volume claims.`);
}

// Helm counts a refused rollback as a revision, so a second `helm rollback` without a number has another target.
const AFTER_ROLLBACK = `Helm has recorded this attempt as a revision. To repeat it, name its target: helm -n ${namespace} rollback ${target.release} ${target.revision}
If \`helm history\` shows it as pending-rollback, which blocks upgrades, roll back to the newest revision that was applied, even if it has failed.`;

main(async () => {
  try {
    checkSettings();
    const file =
      readIfExists(mounted("live/current/cluster.json")) ?? readIfExists(mounted("live/legacy/cluster.json"));
    // Argo CD runs this hook before the installation too.
    if (file === undefined) return;
    await checkRestore();
    checkBootstrap(JSON.parse(file));
    await checkMembers();
    await rotatePassword(live, target);
  } catch (error) {
    const lines = [
      "Refused. No pod has been changed.",
      error.message.trimEnd(),
      ...(isRollback ? [AFTER_ROLLBACK] : []),
    ];
    throw new Error(lines.join("\n"));
  }
});
