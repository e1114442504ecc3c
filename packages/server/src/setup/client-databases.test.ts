import { expect, test } from "vitest";
import { databasesInRules } from "./client-databases.ts";

test.for([
  ["db=0", "db=14", { app: 0, billing: 14 }],
  ["db=0", "db=1,14", { app: 0, billing: 14 }],
  ["db=0,15", "db=0,13,15", { app: 0, billing: 13 }],
  ["db=0,1", "db=0,1", { app: 0, billing: 0 }],
  ["~*", "db=2,14", { billing: 14 }],
] as const)("app with %s and billing with %s were given %j", ([app, billing, expected]) => {
  const users = new Map(Object.entries({ app: ["on", app], billing: ["on", billing] }));
  expect(databasesInRules(["app", "billing"], users)).toEqual(expected);
});
