import { appendFileSync } from "node:fs";
import { DefaultReporter, type TestCase, type TestModule, type TestSpecification, type Vitest } from "vitest/node";
import { isQuiet, SETUP_RETRIED } from "./closing-line-reporter.ts";
import { HeldOutput } from "./held-output.ts";
import { WORKER_BYTES_MAX } from "./worker-memory.ts";

/** The interval at which the progress line on a terminal is refreshed. */
const TERMINAL_MS = 1_000;
/** A log gets a line for each finished file. If no file finishes for this long, a line lists the running files. */
const LOG_MS = 20_000;
/** The log of a quiet run gets this many lines of progress instead. */
const QUIET_LINES = 10;
const SLOWEST_COUNT = 10;
/** The progress line shows this many characters of a running test's name. */
const NAME_CHARACTERS = 50;
const CLEAR = "\r\u001b[K";

type Summary = Parameters<DefaultReporter["reportSummary"]>;

interface RunningFile {
  readonly path: string;
  /** The position of the held output when the file began. */
  readonly outputFrom: number;
  /** The most recently started test, and its start time. */
  test: string;
  sinceMs: number;
}

const seconds = (ms: number): string => `${(ms / 1_000).toFixed(ms < 10_000 ? 1 : 0)} s`;

/** Returns a line for each file. Those with the most CPU time come first. */
const timesOf = (files: Summary[0]): string[] =>
  files
    .map(({ name, meta, result }) => ({ name, cpuMs: meta.cpuMs ?? 0, ms: result?.duration ?? 0 }))
    .sort((one, other) => other.cpuMs - one.cpuMs)
    .map(({ name, cpuMs, ms }) => `${seconds(cpuMs).padStart(7)} of CPU in ${seconds(ms).padStart(5)}  ${name}\n`);

/**
 * Reports progress: on a terminal in one line that is overwritten, and in a log line by line. A failure is printed with
 * its reason immediately, and again at the end, before the list of the slowest files.
 *
 * A quiet run shows output only for a failure. If `SHERD_TEST_TIMES` names a file, the times of all files are added to it.
 */
export default class ProgressReporter extends DefaultReporter {
  readonly #running = new Map<string, RunningFile>();
  /** Only a quiet run has it. */
  #held: HeldOutput | undefined;
  #files = 0;
  #ended = 0;
  #failed = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor() {
    super({ summary: false });
  }

  override onInit(vitest: Vitest): void {
    super.onInit(vitest);
    if (isQuiet(vitest)) this.#held = new HeldOutput(vitest.logger);
  }

  override onTestRunStart(specifications: readonly TestSpecification[]): void {
    super.onTestRunStart(specifications);
    this.#files = specifications.length;
    this.#ended = 0;
    this.#failed = 0;
    if (!this.isTTY) this.log(`${this.#files} files`);
    // A run whose global setup fails has no summary, so nothing clears the timer.
    this.#timer = setInterval(() => this.#show(), this.isTTY ? TERMINAL_MS : LOG_MS).unref();
  }

  override onTestModuleQueued(module: TestModule): void {
    this.#running.set(module.id, {
      path: this.relative(module.moduleId),
      outputFrom: this.#held?.position ?? 0,
      test: "",
      sinceMs: performance.now(),
    });
    if (this.isTTY) this.#show();
  }

  override onTestCaseReady(test: TestCase): void {
    const running = this.#running.get(test.module.id);
    if (running !== undefined)
      Object.assign(running, { test: ` > ${test.name.slice(0, NAME_CHARACTERS)}`, sinceMs: performance.now() });
  }

  override onTestCaseResult(test: TestCase): void {
    super.onTestCaseResult(test);
    const { state, errors } = test.result();
    if (state === "failed") this.#printFailure(test.module, ` > ${test.fullName}`, errors);
  }

  override onTestModuleEnd(module: TestModule): void {
    const outputFrom = this.#running.get(module.id)?.outputFrom ?? 0;
    this.#running.delete(module.id);
    this.#ended += 1;
    // The file could not be loaded, or one of its shared hooks failed.
    if (module.errors().length > 0) this.#printFailure(module, "", module.errors());
    super.onTestModuleEnd(module);
    // The last output may still be in the worker's pipe.
    if (!module.ok()) setImmediate(() => this.#printHeld(`while ${this.relative(module.moduleId)} ran`, outputFrom));
    if (this.isTTY) this.#show();
    else this.#timer?.refresh();
  }

  protected override printTestModule(module: TestModule): void {
    if (this.isTTY && module.ok()) return;
    if (this.#held !== undefined && module.ok()) return this.#printQuietProgress();
    const { duration } = module.diagnostic();
    const tests = `${[...module.children.allTests()].length} tests`;
    const { heldBytes = 0 } = module.meta();
    const left = heldBytes > WORKER_BYTES_MAX ? `, leaves ${(heldBytes / 2 ** 30).toFixed(1)} GiB in its worker` : "";
    this.log(
      `${this.#progress()} ${module.state()} ${this.relative(module.moduleId)} (${tests}, ${seconds(duration)}${left})`,
    );
  }

  override onUserConsoleLog(...[log, state]: Parameters<DefaultReporter["onUserConsoleLog"]>): void {
    // The test may pass, but the logs of its failed setup are the only evidence of the cause.
    if (log.content.startsWith(SETUP_RETRIED)) return this.error(log.content);
    if (this.#held === undefined) this.#clear();
    super.onUserConsoleLog(log, state);
  }

  override reportSummary(...[files, errors]: Summary): void {
    clearInterval(this.#timer);
    this.#clear();
    // A worker that has crashed reports no end of its file.
    if (errors.length > 0) this.#printHeld("in this run", 0);
    const hasFailed = errors.length > 0 || files.some(({ result }) => result?.state === "fail");
    if (this.#held === undefined || hasFailed) super.reportSummary(files, errors);
    const times = timesOf(files);
    const path = process.env["SHERD_TEST_TIMES"];
    if (path !== undefined) appendFileSync(path, times.join(""));
    else if (this.#held === undefined) this.log(`The slowest files:\n${times.slice(0, SLOWEST_COUNT).join("")}`);
  }

  override log(...messages: unknown[]): void {
    this.#clear();
    super.log(...messages);
  }

  override error(...messages: unknown[]): void {
    this.#clear();
    super.error(...messages);
  }

  #printHeld(when: string, from: number): void {
    const output = this.#held?.since(from) ?? "";
    if (output !== "") this.error(`\nThe output of all workers ${when}:\n${output}`);
  }

  #printQuietProgress(): void {
    if (this.#ended % Math.ceil(this.#files / QUIET_LINES) === 0 || this.#ended === this.#files)
      this.log(`${this.#progress()} ${seconds(performance.now() - this.start)}`);
  }

  #printFailure(module: TestModule, test: string, errors: readonly unknown[]): void {
    this.#failed += 1;
    this.error(`\nFAILED ${this.relative(module.moduleId)}${test}`);
    for (const error of errors) this.ctx.logger.printError(error, { project: module.project });
  }

  #progress(): string {
    return `[${this.#ended}/${this.#files}${this.#failed === 0 ? "" : `, ${this.#failed} failed`}]`;
  }

  #show(): void {
    const nowMs = performance.now();
    const running = [...this.#running.values()].map(
      ({ path, test, sinceMs }) => `${path}${test}, ${Math.round((nowMs - sinceMs) / 1_000)} s`,
    );
    if (!this.isTTY) return this.log(`${this.#progress()} running: ${running.join("; ")}`);
    const line = `${this.#progress()} ${running.join("; ")}`;
    process.stdout.write(`${CLEAR}${line.slice(0, process.stdout.columns - 1)}`);
  }

  #clear(): void {
    if (this.isTTY) process.stdout.write(CLEAR);
  }
}
