import type { UserConsoleLog } from "vitest";
import { DefaultReporter, type TestCase, type TestModule, type TestSpecification } from "vitest/node";

/** The interval at which the progress line on a terminal is refreshed. */
const TERMINAL_MS = 1_000;
/** A log gets a line for each finished file. If no file finishes for this long, a line lists the running files. */
const LOG_MS = 20_000;
const SLOWEST_COUNT = 10;
/** The progress line shows this many characters of a running test's name. */
const NAME_CHARACTERS = 50;
const CLEAR = "\r\u001b[K";

type Summary = Parameters<DefaultReporter["reportSummary"]>;

const seconds = (ms: number): string => `${(ms / 1_000).toFixed(ms < 10_000 ? 1 : 0)} s`;

/**
 * Reports progress: on a terminal in one line that is overwritten, and in a log line by line. A failure is printed with
 * its reason immediately, and again at the end, before the list of the slowest files.
 */
export default class ProgressReporter extends DefaultReporter {
  /** The running files, each with its most recently started test and that test's start time. */
  readonly #running = new Map<string, { readonly path: string; test: string; sinceMs: number }>();
  #files = 0;
  #ended = 0;
  #failed = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor() {
    super({ summary: false });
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
    this.#running.set(module.id, { path: this.relative(module.moduleId), test: "", sinceMs: performance.now() });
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
    this.#running.delete(module.id);
    this.#ended += 1;
    // The file could not be loaded, or one of its shared hooks failed.
    if (module.errors().length > 0) this.#printFailure(module, "", module.errors());
    super.onTestModuleEnd(module);
    if (this.isTTY) this.#show();
    else this.#timer?.refresh();
  }

  protected override printTestModule(module: TestModule): void {
    if (this.isTTY && module.ok()) return;
    const { duration } = module.diagnostic();
    const tests = `${[...module.children.allTests()].length} tests`;
    this.log(
      `${this.#progress()} ${module.state()} ${this.relative(module.moduleId)} (${tests}, ${seconds(duration)})`,
    );
  }

  override onUserConsoleLog(log: UserConsoleLog): void {
    this.#clear();
    super.onUserConsoleLog(log);
  }

  override reportSummary(...[files, errors]: Summary): void {
    clearInterval(this.#timer);
    super.reportSummary(files, errors);
    const timed = files.map(({ name, result }) => ({ name, ms: result?.duration ?? 0 }));
    const slowest = timed.toSorted((left, right) => right.ms - left.ms).slice(0, SLOWEST_COUNT);
    this.log(`The slowest files:\n${slowest.map(({ name, ms }) => `${seconds(ms).padStart(8)} ${name}`).join("\n")}`);
  }

  override log(...messages: unknown[]): void {
    this.#clear();
    super.log(...messages);
  }

  override error(...messages: unknown[]): void {
    this.#clear();
    super.error(...messages);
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
