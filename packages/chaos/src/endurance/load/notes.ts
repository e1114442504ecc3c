import { randomBytes } from "node:crypto";
import { type Call, type Load, textOf } from "./load.ts";

const NOTES = { count: 2_000, perStep: 20, owners: 10, dimensions: 32 };
const DEFINITION = `FT.CREATE notes ON JSON PREFIX 1 note: SCHEMA $.text AS text TEXT $.owner AS owner TAG
  $.vector AS vector VECTOR FLAT 6 TYPE UINT8 DIM ${NOTES.dimensions} DISTANCE_METRIC L2`;
const COUNT_BY_OWNER = "FT.AGGREGATE notes * GROUPBY 1 @owner REDUCE COUNT 0 AS notes";
const ABANDONED_CURSOR = "FT.AGGREGATE notes * LOAD 1 @owner WITHCURSOR COUNT 10 MAXIDLE 5000";

const keyOf = (number: number): string => `note:${number % NOTES.count}`;

/** Overwrites indexed documents in turn, each time with words that never return. A search must find only the last version. */
export async function startNotes(load: Load, call: Call): Promise<void> {
  await call(...DEFINITION.split(/\s+/));
  const expectKeys = async (expected: string, query: string, ...options: (string | Uint8Array)[]): Promise<void> => {
    const reply = await call("FT.SEARCH", "notes", query, "NOCONTENT", "DIALECT", "2", ...options);
    const found = (reply as Uint8Array[]).slice(1).map(textOf).join();
    if (found !== expected) throw new Error(`${query} found "${found}" instead of "${expected}"`);
  };
  const overwrite = async (number: number, at: number): Promise<void> => {
    const vector = randomBytes(NOTES.dimensions);
    const text = `version${number} of a running note ${randomBytes(60).toString("hex").replaceAll("0", " ")}`;
    const owner = `owner${number % NOTES.owners}`;
    await call("JSON.SET", keyOf(number), "$", JSON.stringify({ text, owner, vector: [...vector] }));
    if (at > 0) return;
    await expectKeys(keyOf(number), `version${number} runs`);
    await expectKeys(keyOf(number), "*=>[KNN 1 @vector $vector]", "PARAMS", "2", "vector", vector);
    if (number >= NOTES.count) await expectKeys("", `version${number - NOTES.count}`);
  };
  load.repeat("notes", 1_000, async (round) => {
    await Promise.all(Array.from({ length: NOTES.perStep }, (_, at) => overwrite(round * NOTES.perStep + at, at)));
    const groups = ((await call(...COUNT_BY_OWNER.split(" "))) as Uint8Array[][]).slice(1);
    const total = groups.reduce((sum, group) => sum + Number(textOf(group[3])), 0);
    const written = Math.min(NOTES.count, (round + 1) * NOTES.perStep);
    if (total !== written) throw new Error(`the index has ${total} notes instead of ${written}`);
    if (round % 5 === 0) await call(...ABANDONED_CURSOR.split(" "));
  });
}
