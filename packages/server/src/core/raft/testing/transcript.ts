/**
 * Runs a transcript. Each block has commands, a `----` line, and the expected output up to an empty line. `#` starts a
 * comment.
 *
 * Nothing happens without a command: messages arrive only on `deliver` or `settle`, and writes to a `slow` disk become
 * durable only on `sync` or `settle`. `settle` delivers and syncs until nothing is in flight.
 */
import { assert, index, latin1, replicaId, utf8Bytes } from "../../base/index.ts";
import { encodeConfChange, leaveJoint, type MemberChange, type RaftCoreOptions } from "../index.ts";
import { Cluster, type Envelope } from "./cluster.ts";
import { encodeMessage, MESSAGE_TYPES, short } from "./message.ts";
import { describeConfState, describeEntry, GROUP, type Replica } from "./replica.ts";

const ROLES = ["follower", "candidate", "leader", "preCandidate"] as const;

export interface Transcript {
  /** The transcript with the actual output of its commands. */
  readonly actual: string;
}

export function runTranscript(text: string, options: Partial<RaftCoreOptions> = {}): Transcript {
  const run = new Run(options);
  const blocks = text.trimEnd().split(/\n\n+/);
  const actual = blocks.map((block) => {
    const lines = block.split("\n");
    const end = lines.indexOf("----");
    const head = end === -1 ? lines : lines.slice(0, end);
    const commands = head.filter((line) => !line.startsWith("#"));
    if (commands.length === 0) return block;
    const output = commands.flatMap((line) => run.command(line));
    return [...head, "----", ...(output.length === 0 ? ["ok"] : output)].join("\n");
  });
  return { actual: `${actual.join("\n\n")}\n` };
}

type Handler = (args: readonly string[]) => void;

class Run {
  readonly #options: Partial<RaftCoreOptions>;
  #cluster: Cluster;
  #proposalId = 0;

  constructor(options: Partial<RaftCoreOptions>) {
    this.#options = options;
    this.#cluster = new Cluster(1, options);
  }

  command(line: string): readonly string[] {
    const [name, ...args] = line.trim().split(/\s+/);
    const handler = this.#handlers[name ?? ""];
    assert(handler !== undefined, `a transcript's command is known: ${line}`);
    this.#cluster.lines = [];
    handler(args);
    return this.#cluster.lines;
  }

  #replica(text: string | undefined): Replica {
    return this.#cluster.get(Number(text));
  }

  #print(line: string): void {
    this.#cluster.lines.push(line);
  }

  /** Returns a handler that runs an action on one replica and then runs that replica's Raft core. */
  #with(action: (replica: Replica, args: readonly string[]) => void): Handler {
    return ([id, ...rest]) => {
      const replica = this.#replica(id);
      action(replica, rest);
      replica.run();
    };
  }

  readonly #handlers: Readonly<Record<string, Handler>> = {
    // bootstrap 1 2 3 [learners 4]
    bootstrap: (args) => {
      const split = args.includes("learners") ? args.indexOf("learners") : args.length;
      this.#cluster.bootstrap(args.slice(0, split).map(Number), args.slice(split + 1).map(Number));
    },
    add: ([id]) => this.#cluster.add(Number(id)),
    // options committedBytesMax=100: for the cluster that is bootstrapped next
    options: (args) => {
      const options = Object.fromEntries(args.map((arg) => [arg.split("=")[0], Number(arg.split("=")[1])]));
      this.#cluster = new Cluster(1, { ...this.#options, ...options });
    },

    // time and elections
    tick: this.#with((replica, [count]) => {
      for (let i = 0; i < Number(count ?? 1); i += 1) replica.core.tick(GROUP);
    }),
    campaign: this.#with((replica) => replica.core.campaign(GROUP)),
    // vote-only 1 [off]
    "vote-only": this.#with((replica, [off]) => replica.core.setVoteOnly(GROUP, off === undefined)),
    forget: this.#with((replica) => replica.core.forgetLeader(GROUP)),
    transfer: this.#with((replica, [to]) => replica.core.transferLeader(GROUP, replicaId(Number(to)))),

    // proposals, membership and reads
    // propose 1 apple x*100: two entries, the second of 100 bytes
    propose: this.#with((replica, args) => {
      for (const text of args) {
        const [unit, times] = text.split("*");
        replica.core.propose(GROUP, ++this.#proposalId, utf8Bytes((unit ?? "").repeat(Number(times ?? 1))));
      }
    }),
    // change 1 +4 ?5 -2 [joint|explicit]: voter, learner, removed
    change: this.#with((replica, args) => {
      const transition = args.includes("joint") ? "joint" : args.includes("explicit") ? "explicit" : "auto";
      const changes = args.filter((arg) => /^[+?-]/.test(arg)).map(parseChange);
      replica.core.proposeConfChange(GROUP, ++this.#proposalId, encodeConfChange(changes, transition));
    }),
    leave: this.#with((replica) => replica.core.proposeConfChange(GROUP, ++this.#proposalId, leaveJoint())),
    read: this.#with((replica, contexts) => {
      for (const context of contexts) replica.core.readIndex(GROUP, Number(context), false);
    }),

    // applying: after `lag`, also across restarts, the replica releases its committed entries and applies none
    lag: this.#with((replica) => {
      replica.disk.lags = true;
      replica.backlog = [];
    }),
    apply: this.#with((replica) => {
      replica.disk.lags = false;
      replica.applyBacklog();
    }),

    // the disk
    slow: ([id]) => {
      this.#replica(id).diskIsFast = false;
    },
    fast: ([id]) => {
      this.#replica(id).diskIsFast = true;
    },
    sync: this.#with((replica, [count]) => {
      replica.sync(count === undefined ? undefined : Number(count));
    }),
    flush: this.#with((replica) => replica.flush()),
    truncate: this.#with((replica, [to]) => {
      replica.flush();
      replica.truncate(index(Number(to)));
    }),
    crash: ([id]) => this.#cluster.crash(Number(id)),
    restart: ([id]) => this.#cluster.restart(Number(id)).run(),
    unhelpful: ([id]) => {
      this.#replica(id).helps = false;
    },
    provide: this.#with((replica, [what, peer, from, to]) => {
      const id = replicaId(Number(peer));
      if (what === "snapshot") replica.provideSnapshot(id);
      else replica.provideEntries(id, index(Number(from)), index(Number(to) + 1));
    }),

    // the network: messages are named by [from->to] [Type] [how many]
    deliver: (args) => this.#cluster.deliver(this.#cluster.take(matching(args))),
    drop: (args) => {
      for (const envelope of this.#cluster.take(matching(args))) {
        this.#print(`${envelope.from}->${envelope.to} ${envelope.type} dropped`);
      }
    },
    settle: () => this.#cluster.runUntilIdle(),
    // Runs a command without printing its output, for steps that the transcript is not about.
    quietly: (args) => {
      this.command(args.join(" "));
      this.#cluster.runUntilIdle();
      this.#cluster.lines = [];
    },
    cut: ([from, to]) => this.#cluster.cut.add(`${from}>${to}`),
    isolate: ([id]) => {
      for (const other of this.#cluster.replicas.keys()) {
        this.#cluster.cut.add(`${id}>${other}`);
        this.#cluster.cut.add(`${other}>${id}`);
      }
    },
    heal: () => this.#cluster.cut.clear(),
    unreachable: this.#with((replica, [peer]) => replica.core.reportUnreachable(GROUP, replicaId(Number(peer)))),
    // forge 2->1 Heartbeat term=3 commit=99: injects a message that no replica would send
    forge: ([link, type, ...fields]) => {
      const [from, to] = (link ?? "").split("->").map(Number);
      const values = Object.fromEntries(fields.map((field) => [field.split("=")[0], Number(field.split("=")[1])]));
      const known = MESSAGE_TYPES.indexOf(type as (typeof MESSAGE_TYPES)[number]);
      const message = { from: from ?? 0, to: to ?? 0, type: known === -1 ? 77 : known, ...values };
      const bytes = encodeMessage({ ...message, reject: "reject" in values });
      const receiver = this.#replica(String(to));
      const before = receiver.core.counters.messagesMalformed;
      receiver.core.step(GROUP, bytes);
      receiver.run();
      if (receiver.core.counters.messagesMalformed > before) this.#print(`${to} refuses it as malformed`);
    },

    // snapshot 1->2 [at 5]: what a leader would send, whether needed or not
    snapshot: ([link, , at]) => {
      const [from, to] = (link ?? "").split("->").map(Number);
      const { id, term, machine } = this.#replica(String(from));
      const position = at === undefined ? machine.position : { index: index(Number(at)), term: machine.position.term };
      const snapshot = { ...position, voters: machine.confState.voters };
      const bytes = encodeMessage({ type: MESSAGE_TYPES.indexOf("Snapshot"), from: id, to: to ?? 0, term, snapshot });
      this.#cluster.deliver([{ from: id, to: to ?? 0, type: "Snapshot", bytes, snapshot: { ...machine, position } }]);
    },

    // inspection
    status: () => {
      for (const replica of this.#cluster.replicas.values()) {
        const { id, role, term, commit, last, machine } = replica;
        this.#print(
          `${id} ${ROLES[role]}, term ${term}, last ${last}, commit ${commit}, applied ${machine.position.index}, ` +
            describeConfState(machine.confState),
        );
      }
    },
    log: ([id]) => {
      const { truncated, entries } = this.#replica(id).disk;
      this.#print(`behind ${truncated.index} (term ${truncated.term})`);
      for (const entry of entries) this.#print(`${describeEntry(entry)} (term ${entry.term})`);
    },
    machine: ([id]) => {
      for (const applied of this.#replica(id).machine.applied)
        this.#print(`${applied.index} ${short(utf8Bytes(applied.text))}`);
    },
    progress: ([id]) => {
      for (const peer of this.#replica(id).core.progress(GROUP)) {
        const activity = peer.recentActive ? "active" : "silent";
        this.#print(`${peer.peer} ${peer.state}, matched ${peer.matched}, next ${peer.next}, ${activity}`);
      }
    },
    dropped: ([id]) => {
      this.#print(`${this.#replica(id).core.counters.messagesOverBudget > 0 ? "has" : "has not"} dropped appends`);
    },
    held: ([id]) => this.#print(`${this.#replica(id).core.counters.heldBytes > 0 ? "holds entries" : "holds nothing"}`),
  };
}

function parseChange(text: string): MemberChange {
  const kinds = { "+": "addVoter", "?": "addLearner", "-": "remove" } as const;
  return {
    kind: kinds[latin1(utf8Bytes(text.slice(0, 1))) as keyof typeof kinds],
    replica: replicaId(Number(text.slice(1))),
  };
}

function matching(args: readonly string[]): (envelope: Envelope) => boolean {
  const link = args.find((arg) => arg.includes("->"));
  const count = args.find((arg) => /^[0-9]+$/.test(arg));
  const types = args.filter((arg) => arg !== link && arg !== count);
  let left = Number(count ?? Number.POSITIVE_INFINITY);
  return (envelope) => {
    const linkFits = link === undefined || link === `${envelope.from}->${envelope.to}`;
    const fits = linkFits && (types.length === 0 || types.includes(envelope.type));
    if (fits) left -= 1;
    return fits && left >= 0;
  };
}
