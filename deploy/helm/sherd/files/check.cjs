// Runs before an upgrade, a rollback or a sync of Argo CD, and fails if the change would harm the running cluster.
// /target has the revision that is to be applied, and /live has the ConfigMap of the present one.
const { readFileSync } = require("node:fs");
const { checkMembers } = require("./members.cjs");
const { rotatePassword } = require("./password.cjs");
const { Connection, main, mounted, RESTORE_MARKER, readIfExists, sherd, Unreachable } = require("./sherd.cjs");

const SHARDS_DEFAULT = 5;

const isRollback = process.argv[2] === "rollback";
const target = JSON.parse(readFileSync(mounted("target/release.json"), "utf8"));
/** The file is missing before the installation. */
const live = JSON.parse(readIfExists(mounted("live/current/release.json")) ?? "{}");
const { name, namespace } = target;

/** Calls `action` with a connection that has the present or the previous password. */
async function signedIn(action) {
  const connection = new Connection();
  try {
    for (const password of [process.env.SHERD_PASSWORD, process.env.PREVIOUS_PASSWORD]) {
      if (password && (await connection.signIn(password))) break;
    }
    return await action(connection);
  } finally {
    connection.close();
  }
}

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

/** The templates cannot see what a running cluster shows, and know the image's version only from its tag. */
async function checkProxy(before) {
  if (!target.proxy) return;
  if (/^0\.(\d|10)\./.test(sherd(["--version"]).stdout)) {
    throw new Error("The proxies need an image of 0.11.0 or newer. Upgrade the image too, or set proxy.enabled=false.");
  }
  if (live.proxy || /^respPortMode: single$/m.test(readFileSync(mounted("target/sherd.yaml"), "utf8"))) return;
  const info = await signedIn((connection) => connection.call("INFO", "cluster")).catch((error) => {
    if (!(error instanceof Unreachable)) throw error;
    return "";
  });
  // If the cluster does not say, its file is the best evidence.
  const showsCluster = /^cluster_enabled:/m.test(info) ? /^cluster_enabled:1/m.test(info) : !before.preset;
  if (!showsCluster) return;
  throw new Error(`Port 6379 shows a Redis Cluster, and these values would put proxies in front of it, which need one server.
If the cluster was created without the preset redis, set bootstrap.preset=cluster. Otherwise set proxy.enabled=false.`);
}

async function checkRestore() {
  if (!target.restores || live.restores) return;
  if (isRollback) throw new Error("That revision restores a backup, and would stop the backups. Choose a later one.");
  try {
    if (!(await signedIn((connection) => connection.hasKeys()))) return;
    throw new Error(`The cluster has keys, and restore.from would stop its backups. A restore needs an empty cluster.
Leave restore.from empty, and keep bootstrap.done (docs/run/kubernetes.md#restoring).`);
  } catch (error) {
    // Pods that have lost their volumes do not answer until this upgrade permits them to form a cluster.
    if (!(error instanceof Unreachable)) throw error;
    console.log(`${error.message} The restore will fail if the cluster has keys.`);
  }
}

/** A cluster that has been backed up before gets its marker now, in case the Job never runs. */
async function markRestore() {
  if (!target.restores || live.restores) return;
  try {
    await signedIn(async (connection) => {
      if (await connection.hasBeenBackedUp()) await connection.change("ACL", "SETUSER", RESTORE_MARKER, "off");
    });
  } catch (error) {
    // `checkRestore` has reported this.
    if (!(error instanceof Unreachable)) throw error;
  }
}

/** A Job that has never run leaves no marker, so its success needs evidence too. */
async function checkRestoreEnd() {
  if (!live.restores || target.restores || target.acceptsUnfinished) return;
  const advice = `Keep restore.from, and read \`kubectl -n ${namespace} logs job/${name}-restore\`.
restore.acceptUnfinished=true ends the restore anyway. The cluster's data then becomes the newest backup, even if it is incomplete.`;
  const hasSucceeded = await signedIn(
    async (connection) => (await connection.hasBeenBackedUp()) && !(await connection.hasUnfinishedRestore()),
  ).catch((error) => {
    throw new Error(`The cluster cannot be asked whether the restore has succeeded. ${error.message}\n${advice}`);
  });
  if (!hasSucceeded) throw new Error(`The restore has not succeeded, so backups must not begin. ${advice}`);
}

/** While the value is set, the backups ignore the marker, so a failure to delete it is no reason to refuse. */
async function acceptUnfinishedRestore() {
  if (!target.acceptsUnfinished) return;
  try {
    await signedIn((connection) => connection.change("ACL", "DELUSER", RESTORE_MARKER));
  } catch (error) {
    console.log(
      `${error.message}\nThe user ${RESTORE_MARKER} may remain. Backups would then stop when restore.acceptUnfinished is unset.`,
    );
  }
}

// Helm counts a refused rollback as a revision, so a second `helm rollback` without a number has another target.
const AFTER_ROLLBACK = `Helm has recorded this attempt as a revision. To repeat it, name its target: helm -n ${namespace} rollback ${target.release} ${target.revision}
If \`helm history\` shows it as pending-rollback, which blocks upgrades, roll back to the newest revision that was applied, even if it has failed.`;

main(async () => {
  try {
    checkSettings();
    const file = readIfExists(mounted("live/current/cluster.json"));
    // Argo CD runs this hook before the installation too.
    if (file === undefined) return;
    await checkRestore();
    await checkRestoreEnd();
    checkBootstrap(JSON.parse(file));
    await checkProxy(JSON.parse(file));
    await checkMembers(live, target);
    await rotatePassword(live, target);
    await acceptUnfinishedRestore();
    await markRestore();
  } catch (error) {
    const lines = [
      "Refused. No pod has been changed.",
      error.message.trimEnd(),
      ...(isRollback ? [AFTER_ROLLBACK] : []),
    ];
    throw new Error(lines.join("\n"));
  }
});
