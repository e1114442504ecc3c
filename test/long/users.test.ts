/** ACL users are enforced on every node, also after all nodes were killed. */
import { expect, test } from "vitest";
import { askCluster } from "../../packages/server/src/cli/admin/ask-status.ts";
import type { TestCluster } from "../harness/cluster.ts";
import { ADMIN, ALICE, AUTHORIZATION, admitting, ask, dial, see, startWithUsers } from "../harness/users.ts";
import { eventually } from "../harness/wait.ts";

async function holdersOfMap(cluster: TestCluster): Promise<string[]> {
  const { host, httpPort } = cluster.node("node-1");
  const { groups } = await askCluster(host, httpPort, { authorization: AUTHORIZATION });
  const meta = groups.find(({ slots }) => slots.length === 0);
  return meta?.replicas.map(({ node }) => node) ?? [];
}

/** Four processes are started twice, and two of them a third time. */
const MANY_STARTS_MS = 240_000;

test(
  "users are in force at every node, from the first moment on and after kill -9 of all",
  async () => {
    const cluster = await startWithUsers(4);
    const { names } = cluster;
    for (const name of names) {
      for (const port of ["respPort", "clusterPort"] as const) {
        expect(await ask(await dial(cluster, name, undefined, port), "GET", "a")).toBe(
          "-NOAUTH Authentication required.",
        );
      }
    }
    expect(await admitting(cluster, ADMIN)).toEqual(names);

    // A change takes effect at once on the node that received it, and then propagates to the other nodes.
    const admin = await dial(cluster, "node-1", ADMIN);
    expect(await ask(admin, "ACL", "SETUSER", "alice", "on", ">pw", "~app:*", "+@all", "-@admin")).toBe('"OK"');
    expect(await admitting(cluster, ALICE, ["node-1"])).toEqual(["node-1"]);
    const fromMs = performance.now();
    await see(cluster, ALICE, names);
    console.info(`all nodes knew a new user ${(performance.now() - fromMs).toFixed()} ms after its answer`);

    // Changes from all nodes at once: none is lost.
    const admins = await Promise.all(names.map((name) => dial(cluster, name, ADMIN)));
    const made = await Promise.all(
      admins.map((one, at) => ask(one, "ACL", "SETUSER", `user-${at}`, "on", ">pw", "+ping")),
    );
    expect(made).toEqual(names.map(() => '"OK"'));
    await see(cluster, { username: "user-3", password: "pw" }, names);
    for (const one of admins) {
      await eventually("all users", 60_000, async () => {
        expect(await ask(one, "ACL", "USERS")).toBe(await ask(admin, "ACL", "USERS"));
        return true;
      });
    }

    await cluster.killAll();
    await cluster.startAll();
    expect(await admitting(cluster, ALICE)).toEqual(names);
    expect(await admitting(cluster, { username: "default", password: "" })).toEqual([]);

    // A node that starts alone still knows the users, even if it has no replica of the cluster map.
    const holders = await holdersOfMap(cluster);
    const other = names.find((name) => !holders.includes(name)) as string;
    await cluster.killAll();
    for (const name of [holders[0] as string, other]) {
      cluster.spawn(name);
      await eventually(`${name} to let alice in`, 60_000, async () => {
        expect(await admitting(cluster, ALICE, [name])).toEqual([name]);
        return true;
      });
      expect(await ask(await dial(cluster, name), "PING")).toBe("-NOAUTH Authentication required.");
      await cluster.kill(name);
    }
  },
  MANY_STARTS_MS,
);
