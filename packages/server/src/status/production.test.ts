import { expect, test } from "vitest";
import type { SetupStatus } from "../core/node/index.ts";
import { bootstrapPlan } from "../planning/plan.ts";
import { MISSING_KINDS, type MissingKind } from "./production.ts";
import { type NodeReport, summarize } from "./status-summary.ts";
import { fileWith, statusOf } from "./testing/status-replies.ts";

const HOUR_MS = 3_600_000;
const COMPLETE: SetupStatus = {
  isOpen: false,
  isOnLoopback: false,
  withoutPassword: [],
  ownSettings: [],
  clusterFile: "begun",
  certificateHasHost: true,
  backupAgeMs: 1_000,
};

/** How a cluster of three nodes differs from one that lacks nothing. */
interface Change {
  readonly all?: Partial<SetupStatus>;
  readonly second?: Partial<SetupStatus>;
  readonly report?: Partial<NodeReport>;
}

function summaryOf({ all, second, report }: Change, upgradedNodes = 3) {
  const map = bootstrapPlan(fileWith([1, 2, 3]));
  const replies = [...map.nodes.keys()].map((id, at) => {
    const setup = { ...COMPLETE, ...all, ...(at === 1 && second) };
    return [id, { ...statusOf(map, id), ...report, ...(at < upgradedNodes && { setup }) }] as const;
  });
  return summarize(map, new Map(replies));
}

const NO_BACKUP = { backupAgeMs: undefined };
const ITEMS: Record<MissingKind, { missing: [string, Change][]; present: [string, Change][] }> = {
  password: {
    missing: [
      ["ACL SETUSER default >", { second: { withoutPassword: ["default"] } }],
      ["ACL LIST", { all: { withoutPassword: ["default", "other"] } }],
    ],
    present: [],
  },
  backup: {
    missing: [
      ["Run `sherd backup`", { all: NO_BACKUP }],
      ["no restorable time yet", { all: NO_BACKUP, report: { restorableToMs: 0 } }],
      ["1 day 3 hours old", { all: { backupAgeMs: 27 * HOUR_MS } }],
      ["6 minutes behind", { all: { archiveAgeMs: 360_000 } }],
      ["3 days 8 hours old", { all: { backupAgeMs: 80 * HOUR_MS }, report: { restorableToMs: 1 } }],
    ],
    present: [
      ["yesterday's backup, known to one node", { all: NO_BACKUP, second: { backupAgeMs: 25 * HOUR_MS } }],
      ["an archiver that one node has heard from", { all: { archiveAgeMs: HOUR_MS }, second: { archiveAgeMs: 2_000 } }],
      ["a standby", { all: NO_BACKUP, report: { standby: { lagMs: 1, isLoading: false } } }],
    ],
  },
  begun: {
    missing: [
      ["cluster file of node-2.", { second: { clusterFile: "not-begun" } }],
      ["node-2 is unreadable", { all: { clusterFile: "not-begun" }, second: { clusterFile: "unreadable" } }],
    ],
    present: [["no file", { all: { clusterFile: undefined } }]],
  },
  certificate: {
    missing: [["of node-2 (127.0.0.1).", { second: { certificateHasHost: false } }]],
    present: [["no TLS", { all: { certificateHasHost: undefined } }]],
  },
};
const casesOf = (which: "missing" | "present") =>
  MISSING_KINDS.flatMap((kind) => ITEMS[kind][which].map(([what, change]) => [kind, what, change] as const));

test.each(casesOf("missing"))("%s is listed once, with %s", (kind, words, change) => {
  const { ok, nodes, missingForProduction } = summaryOf(change);
  expect(missingForProduction).toMatchObject([{ kind }]);
  expect(missingForProduction.map(({ text, advice }) => `${text} ${advice}`).join()).toContain(words);
  expect([ok, nodes.flatMap(({ problems }) => problems)]).toEqual([true, []]);
});

test.each(casesOf("missing"))("%s (%s) is not listed on loopback, or if no node reports its setup", (_, __, change) => {
  expect(summaryOf({ ...change, all: { ...change.all, isOnLoopback: true } }).missingForProduction).toEqual([]);
  expect(summaryOf(change, 0).missingForProduction).toEqual([]);
});

test.each(casesOf("present"))("%s is not missing with %s", (_, __, change) => {
  expect(summaryOf(change).missingForProduction).toEqual([]);
});

test.each([1, 3])("a complete cluster lacks nothing if %i of its nodes report their setup", (upgradedNodes) => {
  expect(summaryOf({}, upgradedNodes)).toMatchObject({ missingForProduction: [] });
});
