import { array, bulkText, integer, mapOf, type Reply } from "../../execution/commands/index.ts";

/** Clients look for these modules of Redis before they use a family of commands, which sherd has built in. */
export const FAMILY_OF_MODULE: ReadonlyMap<string, string> = new Map([
  ["ReJSON", "json"],
  ["bf", "bloom"],
  ["search", "search"],
]);

/** Search has the version of Redis Stack 7.4.0, whose replies it follows. The others have that of Redis 8.0.0. */
const versionOf = (name: string): number => (name === "search" ? 21_005 : 80_000);
const NAMES = [...FAMILY_OF_MODULE.keys()];

/** The reply of MODULE LIST, which HELLO includes. */
export const MODULE_LIST: Reply = array(
  NAMES.map((name) =>
    mapOf([
      ["name", bulkText(name)],
      ["ver", integer(versionOf(name))],
      ["path", bulkText("")],
      ["args", array([])],
    ]),
  ),
);

/** The fields of INFO modules. */
export const moduleFields = (): [string, string][] =>
  NAMES.map((name) => ["module", `name=${name},ver=${versionOf(name)},api=1,filters=0,usedby=[],using=[],options=[]`]);
