// Derives the sections of docs/run/cli.md from commander's tree of commands.
import { NAMING_A_CLUSTER } from "./cli-naming.mjs";

const REFUSED = "the cluster refuses";
const NOT_CHANGED = `${REFUSED}, or you do not confirm`;
const NOT_MOVED = `${REFUSED}, or an awaited move is cancelled`;
const NOT_READY = "a node does not become ready";
const NOT_STORED = "keys were left out, or exist in the target with another value or TTL";

/** When a command exits with 1, unless its description says so. */
const NEGATIVE_RESULTS = {
  node: "the node fails, and a restart may help",
  proxy: "the proxy fails and a restart may help, or if it has to cut clients off when it stops",
  "machine start": NOT_READY,
  "machine restart": NOT_READY,
  "machine readdress": NOT_READY,
  "cluster upgrade": "`--finish` is refused, or does not finish in time",
  "cluster replace": NOT_CHANGED,
  "cluster remove": NOT_CHANGED,
  "cluster drain": NOT_CHANGED,
  "cluster replicas": `${NOT_CHANGED}, or another change replaces the awaited one`,
  "cluster heal": REFUSED,
  "cluster token": REFUSED,
  "cluster reshard": NOT_MOVED,
  "cluster move-slots": NOT_MOVED,
  "cluster rebalance": NOT_MOVED,
  "cluster recover": "you do not confirm, or a node is neither reachable nor named in `--lost`",
  "cluster resume": "the shard does not serve again",
  backup: "the backup is incomplete, unreadable ones exceed `--keep`, or a check of `--verify` fails",
  restore: "a key differs or was left out, or there is nothing to restore",
  import: NOT_STORED,
  copy: `${NOT_STORED}, or if a comparison finds a difference`,
  bench: "an operation fails, or an acknowledged write is lost",
};

const EXIT_CODES = [
  ["0", "The command succeeded."],
  ["1", "The result is negative. Each command below says when."],
  ["2", "There is no result: the usage was wrong, no node replied, or the operation [failed](errors.md)."],
  [
    "3",
    "For [`sherd node`](operations.md#exit-codes), `sherd proxy`, `sherd changes` and a standby's replayer: a restart would not help.",
  ],
];

/** These options are described only once, in this order. */
const SHARED_FLAGS =
  "--url --host --port --http-port --protocol --user --password --tls --ca --cert --key --no-tls --machines --config --json".split(
    " ",
  );

/** A command that takes one of these flags also takes those in its list, so its section need not name them. */
const IMPLIED_FLAGS = { "--url": ["--user", "--password"], "--tls": ["--ca", "--cert", "--key", "--no-tls"] };

const code = (text) => `\`${text}\``;
const pathOf = (command) => (command.parent ? `${pathOf(command.parent)} ${command.name()}` : command.name());
const linkTo = (command) => `[${command.name()}](#${pathOf(command).replaceAll(" ", "-")})`;
const below = (parent) => parent.commands.flatMap((command) => [command, ...below(command)]);
const optionsOf = (command) => command.options.filter(({ hidden }) => !hidden);

/** Turns a text of the help into Markdown. Its code spans stay, and flags and variables become code. */
const prose = (text) =>
  text.replaceAll(/(`[^`]*`)|(--[a-z][a-z-]*|SHERD_[A-Z_]+)|[*<\\]/g, (all, span, name) =>
    name === undefined ? (span ?? `\\${all}`) : code(name),
  );

function table(header, rows) {
  const line = (cells) => `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
  return rows.length === 0 ? [] : [[line(header), `|${"---|".repeat(header.length)}`, ...rows.map(line)].join("\n")];
}

const optionRow = (help, option) => [
  code(option.flags),
  prose(help.optionDescription(option).replace(" (default: [])", "")) + (option.mandatory ? " (required)" : ""),
];

/**
 * A connection option is always shared, with its fullest description. Another option is shared where it has the same
 * description as in the first command that has it.
 */
function sharedOptions(help, options) {
  const textOf = (option) => optionRow(help, option).join();
  const connection = options
    .filter(({ long, helpGroupHeading }) => helpGroupHeading === "Connection options:" && SHARED_FLAGS.includes(long))
    .sort((a, b) => textOf(b).length - textOf(a).length);
  const list = SHARED_FLAGS.map((flag) => [...connection, ...options].find(({ long }) => long === flag));
  const texts = list.map(textOf);
  return { list, has: (option) => connection.includes(option) || texts.includes(textOf(option)) };
}

function withoutImplied(flags) {
  const implied = flags.flatMap((flag) => IMPLIED_FLAGS[flag] ?? []);
  const missing = implied.find((flag) => !flags.includes(flag));
  if (missing !== undefined) throw new Error(`a command with ${flags.join(" ")} lacks ${missing}; see IMPLIED_FLAGS`);
  return flags.filter((flag) => !implied.includes(flag));
}

/** Returns the side, "from" or "to", whose user or TLS an option sets, or else undefined. */
const sideOf = ({ long }) => /^--(from|to)-(user|password|tls|ca|cert|key)$/.exec(long)?.[1];

/** Returns one row for each side's options, which repeat the shared ones with a prefix. */
function sideRows(help, options) {
  return [...new Set(options.map(sideOf))].flatMap((side) => {
    if (side === undefined) return [];
    const own = options.filter((option) => sideOf(option) === side);
    const variables = own.flatMap((option) => help.optionDescription(option).match(/SHERD_[A-Z_]+/g) ?? []);
    const text = `like the [shared options](#shared-options), for the ${side === "from" ? "source" : "target"}`;
    return [[own.map(({ long }) => code(long)).join(", "), `${text} (defaults: ${variables.map(code).join(", ")})`]];
  });
}

/** Returns a row for each option that no earlier command has with the same text, and one that links to each such command. */
function ownOptionRows(help, command, options, firstCommands) {
  const rows = [];
  const repeated = new Map();
  for (const option of options) {
    const row = optionRow(help, option);
    const first = firstCommands.get(row.join());
    if (first === undefined) {
      firstCommands.set(row.join(), command);
      rows.push(row);
    } else repeated.set(first, [...(repeated.get(first) ?? []), code(option.long)]);
  }
  return [...rows, ...[...repeated].map(([first, flags]) => [flags.join(", "), `as for ${linkTo(first)}`])];
}

function taskTable(help, parent) {
  const groups = help.groupItems(parent.commands, parent.commands, (command) => command.helpGroup());
  if (groups.has("")) return [`Subcommands: ${parent.commands.map(linkTo).join(", ")}.`];
  const rows = [...groups].flatMap(([task, commands]) =>
    commands.length === 0 ? [] : [[task.replace(/:$/, ""), commands.map(linkTo).join(", ")]],
  );
  return table(["task", "commands"], rows);
}

/** Returns the text that the command adds after its help, such as examples. */
function examplesOf(command) {
  const blocks = [];
  command.emit("afterHelp", { command, write: (text) => blocks.push(`\`\`\`\n${text.trim()}\n\`\`\``) });
  return blocks;
}

const sharedFlagsOf = (command, shared) =>
  withoutImplied(
    optionsOf(command)
      .filter((option) => shared.has(option))
      .map(({ long }) => long),
  ).join(" ");

/** Returns the text that more than two and more than half of a command's subcommands have in common, or else "". */
function usualText(parent, textOf) {
  const texts = parent.commands.map(textOf);
  const isUsual = (text) => texts.filter((other) => other === text).length > Math.max(2, texts.length / 2);
  return texts.find(isUsual) ?? "";
}

/** A parent names the shared options that most of its subcommands take, so only the others name their own. */
function sharedOptionLines(command, shared) {
  const flagsOf = (one) => sharedFlagsOf(one, shared);
  const own = flagsOf(command);
  const inherited = usualText(command.parent, flagsOf);
  const usual = usualText(command, flagsOf);
  return [
    ...(own === inherited ? [] : [`[Shared options](#shared-options): ${own === "" ? "none" : code(own)}`]),
    ...(usual === "" ? [] : [`Unless its section names others, a subcommand takes the shared options ${code(usual)}.`]),
  ];
}

/** Returns the arguments that several subcommands describe in the same words. Their parent lists them once. */
function commonArguments(help, parent) {
  const rows = parent.commands.flatMap((command) => argumentRows(help, command)).map((row) => row.join("\t"));
  return [...new Set(rows.filter((row, at) => rows.indexOf(row) !== at))].map((row) => row.split("\t"));
}

const argumentRows = (help, command) =>
  help.visibleArguments(command).map((one) => [code(one.name()), prose(help.argumentDescription(one))]);

function commandSection(help, command, shared, isSetting, firstCommands) {
  const options = optionsOf(command);
  const description = command.description().replace(/^./, (letter) => letter.toUpperCase());
  const usage = help.commandUsage(command);
  const negative = NEGATIVE_RESULTS[pathOf(command).replace("sherd ", "")];
  const common = command.parent.parent ? commonArguments(help, command.parent).map(String) : [];
  const own = options.filter((option) => !shared.has(option) && !isSetting(option) && sideOf(option) === undefined);
  const rows = [
    ...argumentRows(help, command).filter((row) => !common.includes(String(row))),
    ...ownOptionRows(help, command, own, firstCommands),
    ...sideRows(help, options),
  ];
  return [
    `${command.parent.parent ? "###" : "##"} ${pathOf(command)}`,
    ...(usage === `${pathOf(command)} [options]` ? [] : [`    ${usage}`]),
    `${prose(description)}.${negative === undefined ? "" : ` The exit code is 1 if ${negative}.`}`,
    ...table(
      ["argument or option", "description"],
      rows.filter(([, text]) => text !== ""),
    ),
    ...(options.some(isSetting) ? ["It also takes the flags and variables of its [settings](configuration.md)."] : []),
    ...sharedOptionLines(command, shared),
    ...taskTable(help, command),
    ...commonArguments(help, command).map(
      ([name, text]) => `In the subcommands, the argument ${name} is ${text.replace(/^(?!an? )/, "a ")}.`,
    ),
    ...examplesOf(command),
  ];
}

/** Returns blocks of Markdown. The options under the headings `settingGroups` have their own page. */
export function cliSections(program, settingGroups) {
  const help = program.createHelp();
  const commands = below(program);
  const isSetting = ({ helpGroupHeading }) => settingGroups.some((group) => helpGroupHeading === `${group}:`);
  const options = commands.flatMap(optionsOf).filter((option) => !isSetting(option));
  const shared = sharedOptions(help, options);
  const firstCommands = new Map();
  return [
    "Every command prints its part of this page with `--help`. The [settings of servers](configuration.md) and [object storage](object-storage.md) have further variables.",
    ...taskTable(help, program),
    "## Shared options",
    [
      "Each command below lists which of these it takes.",
      ...Object.entries(IMPLIED_FLAGS).map(
        ([flag, others]) => `With ${code(flag)}, it also takes ${code(others.join(" "))}.`,
      ),
    ].join(" "),
    ...table(
      ["option", "description"],
      shared.list.map((option) => optionRow(help, option)),
    ),
    "With `--json`, the standard output has one JSON document, or one per line if the command keeps reporting.\n" +
      "Progress, questions and errors go to the standard error. The exit code stays the same.\n" +
      "The [reports of `cluster` and `machine`](../formats/reports.md) have their own page.",
    NAMING_A_CLUSTER,
    "## Exit codes",
    ...table(["exit code", "meaning"], EXIT_CODES),
    ...commands.flatMap((command) => commandSection(help, command, shared, isSetting, firstCommands)),
  ];
}
