import { BAD_CONTENTS, type BadContents, isSegment, POSITION_PATH } from "../disk/index.ts";
import type { SimHost } from "../node/index.ts";
import type { Random } from "../world/index.ts";
import { allowDataLoss, drawAwayMs, type Fault, fault } from "./fault.ts";
import { separate } from "./network-faults.ts";
import { crash } from "./process-faults.ts";

/** The time without peers before a crash. It lies on both sides of the 200 ms after which the WAL must notice a loss. */
const IDLE_MS = [0, 700] as const;

type Spoil = (host: SimHost, contents: BadContents, random: Random) => boolean;

const inFiles =
  (accepts: (path: string) => boolean): Spoil =>
  ({ disk }, contents, random) =>
    disk.corruption.spoilBlock(accepts, contents, () => random.u32());

/** Together these cover every file of a node. Index segments are rows of the engine. */
const PLACES = {
  "a segment": inFiles(isSegment),
  "the WAL's last block": ({ disk }, contents, random) => disk.corruption.spoilLastBlock(contents, () => random.u32()),
  "the WAL's position": inFiles((path) => path === POSITION_PATH),
  "a small file": inFiles((path) => path !== POSITION_PATH && !isSegment(path)),
  "the engine": (host, contents, random) => host.spoilEngineBlock(contents, random),
} as const satisfies Record<string, Spoil>;
type Place = keyof typeof PLACES;

const drawPlace = (random: Random): Place => random.pick(Object.keys(PLACES) as Place[]);

/** Whole blocks that read as garbage, zeros or their old contents. */
export const badBlockFaults: Readonly<Record<string, Fault>> = {
  "bad block": fault<{ node: string; place: Place; contents: BadContents }>({
    draw: (random, { nodes }) => ({
      node: random.pick(nodes),
      place: drawPlace(random),
      contents: random.pick(BAD_CONTENTS),
    }),
    inject(context, { node, place, contents }, random) {
      const host = context.host(node);
      return allowDataLoss(context, host) && PLACES[place](host, contents, random);
    },
  }),

  /** The node is cut off, so that its WAL comes to rest. Then it crashes, and its next start meets the block. */
  "bad block after a crash": fault<{
    node: string;
    place: Place;
    contents: BadContents;
    idleMs: number;
    awayMs: number;
  }>({
    draw: (random, inputs) => ({
      node: random.pick(inputs.nodes),
      place: random.chance(0.4) ? "the WAL's last block" : drawPlace(random),
      contents: random.pick(BAD_CONTENTS),
      idleMs: random.between(...IDLE_MS),
      awayMs: drawAwayMs(random, inputs),
    }),
    inject(context, { node, place, contents, idleMs, awayMs }, random) {
      const host = context.host(node);
      if (!allowDataLoss(context, host)) return false;
      separate(context, [node], idleMs);
      context.after(idleMs, () => {
        crash(context, host, random.chance(0.5) ? "process" : "power", awayMs);
        if (PLACES[place](host, contents, random)) context.world.coverage.count(`bad block after a crash in ${place}`);
      });
      return true;
    },
  }),
};
