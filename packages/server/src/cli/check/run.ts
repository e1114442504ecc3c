import { SeededRandom } from "../../core/base/index.ts";
import { describeReply, type KeyValueTarget, replyOf, type TargetReply } from "../../remote/index.ts";
import { isUnavailable } from "../../remote/types.ts";
import { randomText } from "../random-text.ts";
import { ReferenceModel } from "./reference-model.ts";

/** The lengths of keys and values, which are also the defaults of `sherd bench`. */
const KEY_CHARACTERS = { min: 30, max: 50 } as const;
const VALUE_CHARACTERS = { min: 60, max: 100 } as const;

/** Cumulative probabilities for put (0.15), delete (0.35) and get (0.4). The remaining 0.1 are gets of missing keys. */
const PUT_BELOW = 0.15;
const DELETE_BELOW = 0.5;
const GET_BELOW = 0.9;

export interface CheckPlan {
  /** The number of puts of new keys, and of the random operations that follow. */
  readonly iterations: number;
  readonly seed: number;
}

/** The first reply that differs from the reference model. */
export interface Difference {
  /** The number of the operation, starting at 1. */
  readonly operation: number;
  readonly action: string;
  readonly key: string;
  readonly expected: string;
  readonly got: string;
  /** True if the store was unavailable, as opposed to replying incorrectly. */
  readonly unavailable: boolean;
}

type Step =
  | { readonly action: "put"; readonly key: string; readonly value: string }
  | { readonly action: "delete" | "get" | "get of a missing key"; readonly key: string };

/**
 * Runs the operations sequentially, and compares each reply before it sends the next. Returns the first difference,
 * which includes any error reply. Returns undefined if there is none or if `stopped` returns true. None of the keys may
 * exist beforehand.
 */
export async function runCheck(
  target: KeyValueTarget,
  plan: CheckPlan,
  onProgress: (operations: number) => void,
  stopped: () => boolean = () => false,
): Promise<Difference | undefined> {
  const random = new SeededRandom(plan.seed);
  const model = new ReferenceModel();
  for (let operation = 1; operation <= plan.iterations * 2 && !stopped(); operation += 1) {
    const step = operation <= plan.iterations ? putOfFreshKey(random, model) : randomStep(random, model);
    const reply = await perform(target, step);
    const expected = expectation(step, model);
    if (!agrees(reply, expected)) {
      const { action, key } = step;
      const unavailable = isUnavailable(reply);
      return { operation, action, key, expected: describeReply(expected), got: describeReply(reply), unavailable };
    }
    if (step.action === "put") model.put(step.key, step.value);
    else if (step.action === "delete") model.delete(step.key);
    onProgress(operation);
  }
  return undefined;
}

const text = (random: SeededRandom, range: { min: number; max: number }): string =>
  randomText(random, random.between(range)).toString("latin1");

function freshKey(random: SeededRandom, model: ReferenceModel): string {
  for (;;) {
    const key = text(random, KEY_CHARACTERS);
    if (!model.has(key)) return key;
  }
}

function putOfFreshKey(random: SeededRandom, model: ReferenceModel): Step {
  return { action: "put", key: freshKey(random, model), value: text(random, VALUE_CHARACTERS) };
}

function randomStep(random: SeededRandom, model: ReferenceModel): Step {
  const roll = random.unit();
  const existing = model.randomKey(random);
  // With very few iterations all keys may have been deleted, which leaves nothing to delete or get.
  if (existing === undefined) return putOfFreshKey(random, model);
  if (roll < PUT_BELOW) {
    // Half of the puts overwrite a key, to catch a store that keeps the old value.
    if (random.unit() < 0.5) return putOfFreshKey(random, model);
    return { action: "put", key: existing, value: text(random, VALUE_CHARACTERS) };
  }
  if (roll < DELETE_BELOW) return { action: "delete", key: existing };
  if (roll < GET_BELOW) return { action: "get", key: existing };
  return { action: "get of a missing key", key: missingKey(random, model) };
}

/** Half of the missing keys existed earlier, to catch a store that resurrects deleted keys. */
function missingKey(random: SeededRandom, model: ReferenceModel): string {
  const deleted = random.unit() < 0.5 ? model.randomDeleted(random) : undefined;
  return deleted !== undefined && !model.has(deleted) ? deleted : freshKey(random, model);
}

const bytesOf = (latin1: string): Buffer => Buffer.from(latin1, "latin1");

function perform(target: KeyValueTarget, step: Step): Promise<TargetReply> {
  const key = bytesOf(step.key);
  return replyOf((done) => {
    if (step.action === "put") target.put(key, bytesOf(step.value), done);
    else if (step.action === "delete") target.delete(key, done);
    else target.get(key, done);
  });
}

function expectation(step: Step, model: ReferenceModel): TargetReply {
  if (step.action === "put") return { type: "stored" };
  if (step.action === "delete") return { type: "deleted", existed: true };
  const value = model.get(step.key);
  return value === undefined ? { type: "missing" } : { type: "value", bytes: bytesOf(value) };
}

function agrees(reply: TargetReply, expected: TargetReply): boolean {
  if (reply.type === "value" && expected.type === "value") return Buffer.compare(reply.bytes, expected.bytes) === 0;
  // gRPC does not report whether the key existed.
  if (reply.type === "deleted") return expected.type === "deleted" && reply.existed !== false;
  return reply.type === expected.type;
}
