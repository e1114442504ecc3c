/**
 * Times every command and the bulk work through each interface, beside Valkey or another build, and prints the worst
 * ratio first. docs/inside/benchmarks.md describes the cases.
 *
 *   npm run bench -- sweep [--only TEXT,...] [--beside OTHER_BUILD] [--publish sweep]
 */
import { parseArgs } from "node:util";
import { SHERD_CLI } from "@sherd/testkit";
import { Output } from "../pages/output.ts";
import { otherBuild, requireBundle, versionOf } from "../published/programs.ts";
import { bulkCases } from "./bulk.ts";
import { type Case, type Choice, idOf } from "./case.ts";
import { commandLineCases } from "./command-line.ts";
import { exampleCases } from "./examples.ts";
import { Meter } from "./measure.ts";
import { methodCases } from "./methods.ts";
import { type Sherd, type System, type Valkey, withSherd, withValkey } from "./systems.ts";
import { casesTable, type Result, summaryTable } from "./tables.ts";
import { isUnknownCommand } from "./values.ts";

const { values } = parseArgs({
  options: { only: { type: "string" }, beside: { type: "string" }, publish: { type: "string" } },
});
if (values.publish !== undefined && (values.only ?? values.beside) !== undefined)
  throw new RangeError(
    "--publish cannot be used with --only or --beside, because the page shows all cases beside Valkey",
  );
const beside = otherBuild(values.beside);
const output = new Output("sweep", values.publish);
const valkeyVersion = `Valkey ${versionOf("valkey-server")}`;
requireBundle();

function chosenCases(valkey: Valkey): Case[] {
  const texts = (values.only ?? "").split(",");
  const isChosen: Choice = (label) => texts.some((text) => idOf(label).includes(text));
  const written = [...bulkCases(), ...methodCases(), ...commandLineCases(valkey)];
  const chosen = [...exampleCases(isChosen), ...written.filter(isChosen)];
  if (chosen.length === 0) throw new RangeError("--only matches no case");
  // The cold cases restart the node, which discards its compiled code.
  return chosen.toSorted((a, b) => Number(a.input === "cold") - Number(b.input === "cold"));
}

/** A case that fails on sherd fails the run. One that fails on the control has no ratio. */
async function measure(cases: readonly Case[], sherd: Sherd, other: System): Promise<Result[]> {
  const [ownMeter, controlMeter] = [new Meter(sherd), new Meter(other)];
  const results: Result[] = [];
  let kind = "";
  for (const one of cases) {
    const { via, input, name } = one;
    if (kind !== `${via}/${input}`) process.stderr.write(`${Math.round(process.uptime())} s: ${via}/${input}\n`);
    kind = `${via}/${input}`;
    const own = await ownMeter.measure(one).catch((error: unknown) => {
      process.stderr.write(`${idOf(one)} has failed: ${String(error)}\n`);
      process.exitCode = 1;
    });
    if (own === undefined) continue;
    const control = await controlMeter.measure(one).catch((error: unknown): undefined => {
      // Valkey has no OBJECT FREQ without an LFU policy.
      if (!isUnknownCommand(error) && !String(error).includes("LFU"))
        process.stderr.write(`${idOf(one)} has no ratio: ${String(error)}\n`);
    });
    results.push({ via, input, name, own, control });
  }
  return results;
}

const results = await withValkey((valkey) => {
  const cases = chosenCases(valkey);
  return withSherd(SHERD_CLI, (sherd) =>
    beside === undefined
      ? measure(cases, sherd, valkey)
      : withSherd(beside.cli, (other) => measure(cases, sherd, other)),
  );
});
const controlName = beside?.title ?? "Valkey";
process.stdout.write(`${casesTable(results, controlName)}\n\n`);
output.print(summaryTable(results, controlName));
if (process.exitCode === undefined) output.finish([valkeyVersion]);
