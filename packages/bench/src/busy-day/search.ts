/** Searches for the most popular articles, whose view counters keep changing. */
import type { RespValue } from "@sherd/client";
import { SeededRandom } from "sherd/core/base";
import { ask, counted, fillRange, type Load, padded, requireEqual, runCallers, textOf, words } from "./load.ts";

const ARTICLES = 200_000;
const ARTICLES_PER_SECTION = 1_000;
const TITLE_BYTES = 400;
const TOP = 10;
/** The readers use only this many sections, so that their best articles are hot. */
const READ_SECTIONS = 4;

export function searchLoad(scale: number): Load {
  const articles = Math.max(TOP * READ_SECTIONS, Math.ceil(ARTICLES * scale));
  const sections = Math.max(READ_SECTIONS, Math.floor(articles / ARTICLES_PER_SECTION));
  const random = new SeededRandom(1);
  const views = new Map<string, number>();
  const searchOf = (section: number): string[] =>
    `FT.SEARCH news @section:{s${section}} SORTBY views DESC LIMIT 0 ${TOP}`.split(" ");
  return {
    title: `searches on hot documents, ${counted(articles)} articles`,
    unit: "commands",
    async fill(port) {
      await ask(port, "FT.CREATE news ON HASH PREFIX 1 article: SCHEMA section TAG views NUMERIC".split(" "));
      await fillRange(port, [0, articles - 1], (batch) =>
        batch.map((at) => [
          "HSET",
          `article:${padded(at)}`,
          "section",
          `s${at % sections}`,
          "views",
          "0",
          "title",
          words(at, TITLE_BYTES),
        ]),
      );
    },
    async run({ port }, meter) {
      await runCallers(port, meter, async (send) => {
        const [, ...results] = (await send(searchOf(random.below(READ_SECTIONS)))) as RespValue[];
        requireEqual("the number of results", results.length / 2, TOP);
        const counts = results.flatMap((fields) => (Array.isArray(fields) ? viewsIn(fields) : []));
        requireEqual("the order of the views", counts.join(), counts.toSorted((one, other) => other - one).join());
        const key = textOf(results[2 * random.below(TOP)]);
        views.set(key, (views.get(key) ?? 0) + 1);
        await send(["HINCRBY", key, "views", "1"]);
      });
      for (const [key, count] of views)
        requireEqual(`the views of ${key}`, Number(textOf(await ask(port, ["HGET", key, "views"]))), count);
    },
  };
}

function viewsIn(fields: readonly RespValue[]): number {
  const texts = fields.map(textOf);
  return Number(texts[texts.indexOf("views") + 1]);
}
