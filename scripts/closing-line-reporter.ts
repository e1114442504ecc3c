import type { Reporter, TestModule, Vitest } from "vitest/node";

/** The start of the line that a test prints when it retries the setup of a cluster. */
export const SETUP_RETRIED = "cluster setup retried:";

/** A test that needs a missing program names it in a line of this form. */
const MISSING_PROGRAM = /^SKIPPED: .*?\b((?:redis|valkey)-[\w-]+)/gm;

/** A quiet run, such as `npm test` without arguments, fits on one screen if it passes. */
export const isQuiet = ({ config }: Vitest): boolean => config.silent === "passed-only";

/** Prints the final line that CI reads, `N passed, N failed`. Skipped tests and retried setups are listed before it. */
export default class ClosingLineReporter implements Reporter {
  readonly #retries: string[] = [];
  readonly #missing = new Set<string>();
  #isQuiet = false;

  onInit(vitest: Vitest): void {
    this.#isQuiet = isQuiet(vitest);
  }

  onUserConsoleLog({ content }: { readonly content: string }): void {
    this.#retries.push(...content.split("\n").filter((line) => line.startsWith(SETUP_RETRIED)));
    for (const [, program] of content.matchAll(MISSING_PROGRAM)) this.#missing.add(program as string);
  }

  onTestRunEnd(modules: readonly TestModule[], unhandledErrors: readonly unknown[]): void {
    const skipped: string[] = [];
    let passed = 0;
    let failed = unhandledErrors.length;
    for (const module of modules) {
      // A file that failed to load has no tests to count, so the file itself counts as a failure.
      if (module.state() === "failed" && module.errors().length > 0) failed += 1;
      for (const test of module.children.allTests()) {
        const state = test.result().state;
        if (state === "passed") passed += 1;
        else if (state === "failed") failed += 1;
        else skipped.push(`skipped: ${module.moduleId} > ${test.fullName}`);
      }
    }
    for (const line of this.#isQuiet ? [this.#summaryOf(skipped.length)] : skipped) console.log(line);
    for (const line of this.#retries.splice(0)) console.log(line);
    console.log(`\n${passed} passed, ${failed} failed`);
  }

  #summaryOf(skipped: number): string {
    const slow = "Skipped: the slow tests (npm run slow)";
    if (skipped === 0) return `${slow}.`;
    const missing = [...this.#missing].sort().join(", ");
    const remedy = missing === "" ? "npm test -- --silent=false names them" : `install ${missing}; see CONTRIBUTING.md`;
    return `${slow}, and ${skipped} more (${remedy}).`;
  }
}
