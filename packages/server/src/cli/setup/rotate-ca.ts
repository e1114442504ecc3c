import type { CaRound } from "../../setup/index.ts";
import * as folders from "../../setup/index.ts";
import type { NodeSummary } from "../../status/status-summary.ts";
import { type Outcome, Refusal } from "../admin/outcome.ts";
import { pollUntil } from "../admin/poll.ts";
import type { Change, OpenSetup } from "./step.ts";

export interface CaOptions {
  readonly begin?: true;
  readonly finish?: true;
  readonly timeout: number;
  readonly ignoreProxies?: true;
}

const EFFECTS: Readonly<Record<CaRound, string>> = {
  1: "the folders trust the old and the new CA. No node restarts.",
  2: "the folders have new keys, and certificates from the new CA. No node restarts.",
  3: "the folders trust only the new CA. Each installer restarts its node, because connections outlive their CA.",
};

/** Takes the next step only if the nodes show that the current round is installed everywhere. */
export async function rotateCa(open: OpenSetup, options: CaOptions): Promise<Change> {
  const { setup, context, command } = open;
  const round = folders.caRoundOf(setup);
  if (options.finish === true && round !== 3) {
    const state = round === undefined ? "no rotation of the CA is in progress" : `this is only round ${round} of 3`;
    throw new Refusal(`Nothing was changed: ${state}. For the next round, run: ${command("rotate", "ca")}`);
  }
  const change = (record: () => unknown, outcome: Outcome): Change => ({ record, apply() {}, report: () => outcome });
  if (round === undefined || options.begin === true)
    return change(() => folders.beginCaRotation(setup, context.nowMs), roundOutcome(open, 1));
  if (round === 3 && options.finish !== true) return change(() => {}, roundOutcome(open, 3));
  const waiting = await pollUntil(
    { timeoutMs: options.timeout * 1_000, intervalMs: 1_000 },
    async (poll) => {
      const names = await notInstalled(open, round, options);
      if (names.length > 0) poll.notice(`Waiting for round ${round} on ${names.join(", ")}.`);
      return names;
    },
    (names) => names.length === 0,
  );
  if (waiting.length > 0) {
    const problem = `Nothing was changed: round ${round} is not in use on ${waiting.join(", ")}.`;
    throw new Refusal([problem, ...installLines(open, round)].join("\n"), { round, waiting });
  }
  if (round === 3) {
    const lines = [`No node accepts the old CA. In browsers, replace it with ${open.path("operator", "ca.pem")}.`];
    return change(() => folders.endCaRotation(setup), { ok: true, lines });
  }
  const next = round === 1 ? 2 : 3;
  return change(() => folders.recordCaRound(setup, next), roundOutcome(open, next));
}

const roundOutcome = (open: OpenSetup, round: CaRound): Outcome => ({
  ok: true,
  round,
  lines: [`Round ${round} of 3: ${EFFECTS[round]}`, ...installLines(open, round)],
});

function installLines({ setup, path, command }: OpenSetup, round: CaRound): string[] {
  const people = folders.operatorsOf(setup).map((name) => path(name));
  return [
    "Copy each folder to its hosts, and install it on one host at a time, with `sherd wait --ready` after each node:",
    ...[...folders.hostsOf(setup).map(({ name }) => name), ...setup.clients].map((name) => `  sudo ${name}/install`),
    "A program that connects without a proxy needs its folder's files too, and a restart if it reads them only once.",
    ...(people.length > 0 ? [`Give these folders to their operators again: ${people.join(" ")}`] : []),
    "Then run:",
    `  ${command("rotate", "ca", ...(round === 3 ? ["--finish"] : []))}`,
  ];
}

/** Names the members and the connected proxies that do not use the round's files. A silent member is among them. */
async function notInstalled(open: OpenSetup, round: CaRound, { ignoreProxies }: CaOptions): Promise<string[]> {
  const { nodes, proxies } = await open.client.status();
  const caSha256 = folders.caDigestOf(open.setup);
  const isInstalled = ({ name, certificates = [] }: NodeSummary): boolean =>
    certificates.length > 0 &&
    certificates.every(
      (one) =>
        one.caSha256 === caSha256 &&
        // The CA file is installed before the certificate, which only round 2 replaces.
        (round !== 2 || one.expiry.notAfterMs === folders.nodeExpiryOf(open.setup, name)),
    );
  const behind = (ignoreProxies === true ? [] : (proxies?.list ?? [])).filter(
    (proxy) => proxy.isConnected && (proxy.caSha256 ?? caSha256) !== caSha256,
  );
  return [
    ...nodes.filter((node) => !isInstalled(node)).map(({ name }) => name),
    ...behind.map(({ host }) => `the proxy on ${host}`),
  ];
}
