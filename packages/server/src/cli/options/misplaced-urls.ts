import type { Command } from "commander";

/** The options that take a URL and never print it, and those whose value is a secret or data. */
const TAKES_ANY_TEXT = /^(url|standbyUrl|from|to|source|match|prefix)$|pass|token/i;
/** The arguments of these commands are keys and values. */
const DATA_COMMANDS: ReadonlySet<string> = new Set(["get", "put", "delete"]);
const URL_WITH_PASSWORD = /:\/\/[^/@]*:.*@/s;
/** No host name contains an `@`, so these options need no scheme to be recognized as a URL. */
const TAKES_HOSTS = /^(machines|join|nodes)$|host$/i;

const hasText = (value: unknown, pattern: RegExp): boolean =>
  typeof value === "object" && value !== null
    ? Object.values(value).some((item) => hasText(item, pattern))
    : typeof value === "string" && pattern.test(value);

/**
 * Refuses a URL with a password where a host, a path or a name is expected. The command would print it in its messages,
 * send it to the resolver, or create a file with that name.
 */
export const refuseMisplacedUrls = (program: Command): Command =>
  program.hook("preAction", (_, command) => {
    const misplaced = command.options.find((option) => {
      const name = option.attributeName();
      const pattern = TAKES_HOSTS.test(name) ? /:.*@/s : URL_WITH_PASSWORD;
      return !TAKES_ANY_TEXT.test(name) && hasText(command.getOptionValue(name), pattern);
    });
    const isInArguments = !DATA_COMMANDS.has(command.name()) && hasText(command.args, URL_WITH_PASSWORD);
    if (misplaced === undefined && !isInArguments) return;
    const advice = command.options.some(({ long }) => long === "--url") ? " Name the cluster with --url." : "";
    command.error(`error: ${misplaced?.long ?? "an argument"} cannot be a URL with a password.${advice}`);
  });
