import type { Machine } from "../node/index.ts";
import type { Random, World } from "../world/index.ts";
import { Client } from "./client.ts";
import { Improviser } from "./improviser.ts";
import { SessionIntruder, SilentChangeWatcher } from "./level-3-users.ts";
import type { Recorder } from "./recorder.ts";
import { Repeater } from "./repeater.ts";
import { StaleReader } from "./stale-reader.ts";
import { StreamUser } from "./stream-user.ts";
import { Surveyor } from "./surveyor.ts";
import { type Mixture, WORKLOADS, type Workload } from "./wanted.ts";
import { WholeUser } from "./whole-user.ts";
import { drawWords, vocabularyOf } from "./words.ts";

/** The number of clients and the size of their data. */
export interface Load {
  readonly clients: number;
  readonly repeaters: number;
  readonly hotKeys: number;
  readonly wideKeys: number;
  readonly longValueBytes: number;
  readonly longValueProbability: number;
  /**
   * The commands for the fuzzing clients. If set, the run has at least one such client. Drawn from the seed by default.
   */
  readonly words?: readonly string[] | undefined;
}

type SimClient =
  | SessionIntruder
  | SilentChangeWatcher
  | Client
  | Improviser
  | Repeater
  | StaleReader
  | StreamUser
  | Surveyor
  | WholeUser;

/** Each workload's weight comes from its own random stream, so adding a workload does not affect the others. */
const drawWeight = (random: Random): number => (random.chance(0.6) ? random.fraction() : 0);

/** Half of the runs have stream clients. A run with a fixed command list has them if the list includes XADD. */
const hasStream = (random: Random, words: Load["words"]): boolean =>
  words === undefined ? random.chance(0.5) : words.includes("xadd");

/**
 * Some runs have clients that check atomic reads. A run with a fixed command list has them if the list includes GET.
 */
const hasWhole = (random: Random, words: Load["words"]): boolean =>
  words === undefined ? random.chance(0.3) : words.includes("get");

/** These commands cannot be sent with random arguments. A run that lists one gets a dedicated client for it. */
const OWN_CLIENTS: readonly string[] = ["sherd.once", "watch"];

/** Creates the clients of one run, with behaviour that is drawn from the seed. */
export function makeClients(world: World, machines: readonly Machine[], recorder: Recorder, load: Load): SimClient[] {
  const random = world.random.stream("clients");
  const weights = Object.fromEntries(
    WORKLOADS.map((workload) => [workload, drawWeight(random.stream(workload))]),
  ) as Record<Workload, number>;
  weights.registers = Math.max(weights.registers, 0.3);
  const surveys = random.chance(0.6);
  const flushes = surveys && random.chance(0.4);
  // The checker of counters and appends assumes that their values are never reset.
  if (flushes) weights.counters = weights.lists = 0;
  const crowded = random.chance(0.3);
  const { hotKeys, wideKeys, longValueBytes, longValueProbability } = load;
  const drawMixture = (): Mixture => ({
    weights,
    hotProbability: random.chance(0.5) ? 0.8 : 0.2,
    hotKeys,
    wideKeys,
    crowded,
    longValueBytes,
    longValueProbability,
  });
  const clients: SimClient[] = Array.from({ length: load.clients }, (_, at) => {
    const mixture = drawMixture();
    const habits = {
      redirect: random.chance(0.4),
      pipelineMax: random.chance(0.5) ? 1 : 4,
      thinkMs: [1, random.chance(0.5) ? 40 : 150] as const,
      mixture,
    };
    return new Client(`c${at + 1}`, world, machines, recorder, habits);
  });
  const readers = random.chance(0.5) ? 1 + random.below(2) : 0;
  for (let at = 1; at <= readers; at += 1) {
    clients.push(new StaleReader(`s${at}`, world, machines, recorder, hotKeys));
  }
  if (surveys) clients.push(new Surveyor("k1", world, machines, recorder, flushes));
  const improvisers = random.chance(0.6) || load.words !== undefined ? 1 + random.below(2) : 0;
  const vocabulary = vocabularyOf(
    load.words?.filter((word) => !OWN_CLIENTS.includes(word)) ?? drawWords(random.stream("words")),
  );
  for (let at = 1; at <= improvisers; at += 1) {
    clients.push(new Improviser(`i${at}`, world, machines, recorder, vocabulary));
  }
  if (!flushes && hasStream(random.stream("stream"), load.words)) {
    const habits = ["adds", "adds", "reads", "reads", "consumes", "consumes", "consumes"] as const;
    for (const [at, habit] of habits.entries())
      clients.push(new StreamUser(`x${at + 1}`, habit, world, machines, recorder));
  }
  if (hasWhole(random.stream("whole"), load.words)) {
    for (const [at, habit] of (["writes", "writes", "reads", "reads"] as const).entries())
      clients.push(new WholeUser(`w${at + 1}`, habit, world, machines, recorder));
  }
  if (load.words?.includes("sherd.once") ?? random.stream("intruder").chance(0.3)) {
    clients.push(new SessionIntruder("n1", world, machines, recorder));
  }
  if (load.words?.includes("watch") ?? random.stream("silent changes").chance(0.3)) {
    clients.push(new SilentChangeWatcher("v1", world, machines, recorder));
  }
  for (let at = 1; at <= load.repeaters; at += 1) {
    clients.push(new Repeater(`r${at}`, world, machines, recorder, drawMixture(), at === 1));
  }
  return clients;
}
