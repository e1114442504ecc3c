import type { Reporter, TestModule } from "vitest/node";

/** The start of the line that a test prints when it retries the setup of a cluster. */
export const SETUP_RETRIED = "cluster setup retried:";

/** Prints the final line that CI reads, `N passed, N failed`. Skipped tests and retried setups are listed before it. */
export default class ClosingLineReporter implements Reporter {
  readonly #retries: string[] = [];

  onUserConsoleLog({ content }: { readonly content: string }): void {
    this.#retries.push(...content.split("\n").filter((line) => line.startsWith(SETUP_RETRIED)));
  }

  onTestRunEnd(modules: readonly TestModule[], unhandledErrors: readonly unknown[]): void {
    let passed = 0;
    let failed = unhandledErrors.length;
    for (const module of modules) {
      // A file that failed to load has no tests to count, so the file itself counts as a failure.
      if (module.state() === "failed" && module.errors().length > 0) failed += 1;
      for (const test of module.children.allTests()) {
        const state = test.result().state;
        if (state === "passed") passed += 1;
        else if (state === "failed") failed += 1;
        else console.log(`skipped: ${module.moduleId} > ${test.fullName}`);
      }
    }
    for (const line of this.#retries.splice(0)) console.log(line);
    console.log(`\n${passed} passed, ${failed} failed`);
  }
}
