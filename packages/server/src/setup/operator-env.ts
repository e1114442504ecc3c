/** The script that the operator sources, so that every command reaches the cluster. */
import { join } from "node:path";
import { ACCESS_VARIABLES, ARCHIVE_VARIABLE, URL_VARIABLE } from "../daemon/client-variables.ts";
import { socketText } from "../daemon/ports.ts";
import { CREDENTIAL_VARIABLES, STORAGE_VARIABLES } from "./backup-location.ts";
import { shellWord } from "./env-file.ts";
import { hostsOf } from "./host-roles.ts";
import { OPERATOR } from "./names.ts";
import type { Setup } from "./operator-record.ts";

export const urlOf = (setup: Setup): string =>
  `rediss://${hostsOf(setup)
    .map(({ host, respPort }) => socketText(host, respPort))
    .join(",")}`;

/** The script keeps a copy of each storage variable that it sets, under a name with this prefix. */
const COPY = "sherd_set_";
/** Removes what an earlier script, perhaps that of another cluster, has set, unless it was changed since. */
const FORGET_STORAGE = `for sherd_name in ${STORAGE_VARIABLES.join(" ")}; do
  if eval "[ \\"\\\${$sherd_name-}\\" = \\"\\\${${COPY}$sherd_name-}\\" ]"; then unset "$sherd_name"; fi
  unset "${COPY}$sherd_name"
done`;

/** The shell's own variables take precedence, and its credentials are never mixed with the archiver's. */
function storageLines({ backup }: Setup): string[] {
  const all = Object.entries(backup.variables);
  const assignment = ([name, value]: [string, string]): string =>
    `${name}=${shellWord(value)} ${COPY}${name}=${shellWord(value)}`;
  const credentials = all.filter(([name]) => CREDENTIAL_VARIABLES.includes(name));
  const lines = all
    .filter((entry) => !credentials.includes(entry))
    .map((entry) => `[ -n "\${${entry[0]}-}" ] || export ${assignment(entry)}`);
  if (credentials.length === 0) return lines;
  return [
    ...lines,
    `[ -n "\${AWS_ACCESS_KEY_ID-}\${AWS_PROFILE-}" ] || export ${credentials.map(assignment).join(" ")}`,
  ];
}

export const operatorEnv = (setup: Setup): string =>
  envScript(setup, {
    name: OPERATOR,
    passwordFile: `passwords/${OPERATOR}`,
    marker: "setup.json",
    advice: 'Run "sherd init DIRECTORY --renew" at its new place.',
    more: [`export ${ARCHIVE_VARIABLE}=${shellWord(setup.backup.location)}`, FORGET_STORAGE, ...storageLines(setup)],
  });

/** A person gets no credentials for the backup's storage, because deleting the user would not revoke them. */
export const personalEnv = (setup: Setup, name: string): string =>
  envScript(setup, {
    name,
    passwordFile: "password",
    marker: `${OPERATOR}.key`,
    advice: "Use bash or zsh, or correct sherd_folder in its file env.",
    more: [],
  });

interface Login {
  /** The name of the user, and of its folder. */
  readonly name: string;
  readonly passwordFile: string;
  /** The script recognizes its folder by this file, and prints the advice if it finds none. */
  readonly marker: string;
  readonly advice: string;
  readonly more: readonly string[];
}

function envScript(setup: Setup, { name, passwordFile, marker, advice, more }: Login): string {
  const { user, password, ca, cert, key } = ACCESS_VARIABLES.cluster;
  const exports = [
    `export ${URL_VARIABLE}=${shellWord(urlOf(setup))}`,
    `export ${user}=${name}`,
    `${password}=$(tr -cd 'A-Za-z0-9._-' <"$sherd_folder/${passwordFile}")`,
    `export ${password}`,
    `export ${ca}="$sherd_folder/ca.pem" ${cert}="$sherd_folder/${OPERATOR}.pem" ${key}="$sherd_folder/${OPERATOR}.key"`,
    ...more,
    'case $PATH in "$sherd_folder/bin:"*) ;; *) export PATH="$sherd_folder/bin:$PATH" ;; esac',
  ];
  return `# Source this file, and every sherd command and redis-cli reach the cluster. \`sherd init\` rewrites it.
sherd_folder=${shellWord(join(setup.directory, name))}
# Only bash and zsh tell a sourced file where it is.
if [ -n "\${BASH_VERSION-}\${ZSH_VERSION-}" ] && [ -f "$(dirname -- "\${BASH_SOURCE:-$0}")/${marker}" ]; then
  sherd_folder=$(CDPATH='' cd -- "$(dirname -- "\${BASH_SOURCE:-$0}")" >/dev/null && pwd)
fi
if [ ! -f "$sherd_folder/${marker}" ]; then
  printf '%s has moved. ${advice}\\n' "$sherd_folder" >&2
  unset sherd_folder
  return 1
fi
${exports.join("\n")}
unset sherd_folder sherd_name
`;
}
