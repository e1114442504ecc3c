import { latin1 } from "sherd/core/base";
import { ROUND_LIMIT } from "sherd/core/execution/commands";
import { RedisCalls } from "sherd/core/execution/scripting";
import { SessionFeature } from "sherd/core/execution/state-machine";
import { RedisProxy } from "sherd/core/proxy";
import { LaneAccess, Upstream } from "sherd/core/proxy/client";
import { Attempts, type Caller, RoundParts, RoundPlan } from "sherd/core/proxy/jobs";
import { Lane, type LaneIdentity, Lanes } from "sherd/core/proxy/lanes";
import { Inquiry, Site } from "sherd/core/proxy/sites";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import { LANES } from "../proxy/index.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

const ONLY_GETS = /^(\*2\r\n\$3\r\nget\r\n.*\r\n.*\r\n)+$/;

const sharedBy = (keyOf: (identity: LaneIdentity) => string): Sabotage =>
  patched(Lanes, ({ find }) => ({
    find(site, identity, ...rest) {
      return find.call(this, site, { ...identity, key: keyOf(identity) }, ...rest);
    },
  }));

/** Wraps the handling of each client's input, during which an idle client plans its next job. */
const aroundInput = (wrap: (caller: Caller, text: string, handle: () => void) => void): Sabotage =>
  patched(RedisProxy, ({ accept }) => ({
    accept(socket) {
      const client = accept.call(this, socket);
      if (client === undefined) return undefined;
      return replaceMethods(client, {
        onData: (chunk) => wrap(client as typeof client & Caller, latin1(chunk), () => client.onData(chunk)),
      });
    },
  }));

const orderedReadsSplit = (): Sabotage =>
  aroundInput(({ upstream }, text, handle) => {
    const { state } = upstream;
    if (state !== undefined && ONLY_GETS.test(text)) upstream.state = { ...state, isOrdered: false };
    handle();
    upstream.state = state;
  });

/** The nodes use the same class, so only the proxy's instance is changed. */
const scriptsTrusted = (): Sabotage =>
  aroundInput(({ shared }, _text, handle) => {
    shared.scripts.staysInShard = () => true;
    handle();
  });

const anonymousByDefault = (): Sabotage =>
  patched(Upstream, ({ connect }) => ({
    *connect(untilMs) {
      const isConnected = yield* connect.call(this, untilMs);
      this.laneState ??= { user: "default", setup: [], name: "" };
      return isConnected;
    },
  }));

const lostWriteNotInDoubt = (): Sabotage =>
  patched(Attempts, ({ onLaneEnd }) => ({
    onLaneEnd() {
      onLaneEnd.call(this, "refused");
    },
  }));

function flightIgnored(): Sabotage {
  /** The requests whose last attempt has used a lane. */
  const onLanes = new WeakSet<Attempts>();
  return patched(Attempts, ({ send, release }) => ({
    send(to, ...rest) {
      if (to instanceof Lane) onLanes.add(this);
      else onLanes.delete(this);
      send.call(this, to, ...rest);
    },
    release() {
      if (onLanes.has(this)) this.onExchangeEnd(0);
      release.call(this);
    },
  }));
}

const staged = withProfile(LANES, [
  {
    name: "lane-shared-by-users",
    what: "clients of different users share a lane",
    make: () =>
      sharedBy(({ commands }) =>
        commands
          .map((command) => latin1(command))
          .filter((text) => !/auth/i.test(text))
          .join(""),
      ),
    breaks: "a lane gives a client only the rights of its home",
  },
  {
    name: "lane-shared-by-databases",
    what: "clients in different databases share a lane",
    make: () => sharedBy(({ user }) => user),
    breaks: "a lane uses its client's database",
  },
  {
    name: "lane-outlives-first-password",
    what: "a client whose home has confirmed no user gets a lane from before the first password",
    make: anonymousByDefault,
    breaks: "a lane gives a client only the rights of its home",
  },
  {
    name: "lane-to-outdated-leader",
    what: "a lane is used although its leader has older ACL rules than the client's home",
    make: () =>
      patched(LaneAccess, ({ leaderOf }) => ({
        leaderOf(shard, home) {
          return leaderOf.call(this, shard, { ...home, mapVersion: 0 });
        },
      })),
    breaks: "a lane gives a client only the rights of its home",
  },
  {
    name: "lane-ignores-administration",
    what: "after ACL SETUSER, the proxy compares the leaders with an earlier view of the home",
    make: () => patched(Site, () => ({ onAdministration() {} })),
    breaks: "a lane gives a client only the rights of its home",
  },
  {
    name: "script-ignores-databases",
    what: "the replicas do not check the databases of a script's calls",
    make: () =>
      patched(RedisCalls, ({ begin }) => ({
        begin(run, budget) {
          begin.call(this, { ...run, user: run.user && { ...run.user, databases: undefined } }, budget);
        },
      })),
    breaks: "a script uses only its user's databases",
  },
  {
    name: "lane-splits-ordered-reads",
    what: "the reads of an ordered pipeline are sent on the lanes of several shards",
    make: orderedReadsSplit,
    breaks: "lanes keep the order of a pipeline",
  },
  {
    name: "lane-trusts-new-script",
    what: "a script that may still need other shards does not hold back the requests to them",
    make: scriptsTrusted,
    breaks: "lanes keep the order of a pipeline",
  },
  {
    name: "lane-loss-leaves-no-doubt",
    what: "a write that got no reply on its lane is repeated under a new sequence number",
    make: lostWriteNotInDoubt,
    breaks: "a write through a proxy takes effect once",
  },
  {
    name: "removed-password-hides-write",
    what: "after a client's password was removed, the proxy takes its write in doubt for cancelled",
    make: () =>
      patched(Inquiry, () => ({
        onReply() {
          this.outcome = "cancelled";
          return true;
        },
      })),
    breaks: "a write through a proxy takes effect once",
  },
  {
    name: "lane-write-not-cancelled",
    what: "the session of an abandoned write returns to the pool while the write is in flight on a lane",
    make: flightIgnored,
    breaks: "an abandoned write never takes effect after a later one",
  },
  {
    name: "round-refusal-not-stored",
    what: "the session forgets that a cross-shard round has exceeded its limits, so a late copy of the round can still run",
    make: () =>
      patched(SessionFeature, ({ recordForClient }) => ({
        recordForClient(record) {
          if (record.reply.type !== "error" || record.reply.kind !== ROUND_LIMIT) recordForClient.call(this, record);
        },
      })),
    breaks: "a write through a proxy takes effect once",
  },
  {
    name: "round-script-overtakes-message",
    what: "a script may publish in a round whose earlier PUBLISH is sent after it",
    make: () => patched(RoundPlan, () => ({ isScriptBehindMessage: () => false })),
    breaks: "a round publishes what its client would, in order",
  },
  {
    name: "round-transaction-overtakes-message",
    what: "a transaction that publishes joins a round whose PUBLISH is sent after it",
    make: () => patched(RoundPlan, () => ({ mayAddPublishingTransaction: () => true })),
    breaks: "a round publishes what its client would, in order",
  },
]);

const drawn: readonly Bug[] = [
  {
    name: "lane-overtakes-cross-shard",
    what: "a request to one shard runs before an earlier cross-shard request of its round",
    make: () => patched(RoundParts, () => ({ mayOvertake: () => true })),
    profile: "crashes",
    workloads: ["proxies", "order-modes"],
    startsNew: true,
    breaks: "strict serializability",
  },
];

/** Bugs in the proxy's use of lanes. */
export const laneBugs: readonly Bug[] = [...staged, ...drawn];
