/** Where the continuous backup goes, and the variables that the archiver needs to get there. */
import { posix } from "node:path";
import { fitsEnvFile } from "./env-file.ts";
import { invalid } from "./names.ts";

export interface BackupLocation {
  /** An `s3://` URL, or an absolute directory on the archiver's host. */
  readonly location: string;
  readonly variables: Readonly<Record<string, string>>;
}

export const CREDENTIAL_VARIABLES: readonly string[] = [
  "AWS_ACCESS_KEY_ID",
  "AWS_SECRET_ACCESS_KEY",
  "AWS_SESSION_TOKEN",
];
export const STORAGE_VARIABLES: readonly string[] = [
  ...CREDENTIAL_VARIABLES,
  "AWS_REGION",
  "AWS_DEFAULT_REGION",
  "AWS_ENDPOINT_URL",
  "AWS_ENDPOINT_URL_S3",
  "AWS_EC2_METADATA_DISABLED",
  "AWS_S3_FORCE_PATH_STYLE",
  "AWS_S3_SERVER_SIDE_ENCRYPTION",
  "AWS_S3_SSE_KMS_KEY_ID",
  ...["HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY"].flatMap((name) => [name, name.toLowerCase()]),
];
/** These variables refer to files of the operator's host, which the archiver cannot read. */
const FILE_VARIABLES = [
  "AWS_PROFILE",
  "AWS_CONFIG_FILE",
  "AWS_SHARED_CREDENTIALS_FILE",
  "AWS_WEB_IDENTITY_TOKEN_FILE",
  "NODE_EXTRA_CA_CERTS",
];

/** The archiver's unit hides these directories or discards their contents. The last two belong to the node. */
const UNSUITABLE = ["/home", "/root", "/run", "/tmp", "/var/tmp", "/dev", "/etc/sherd", "/var/lib/sherd"];

export const isBucket = (location: string): boolean => location.startsWith("s3://");

/** Returns why the archiver cannot write to the location, or undefined if it can. */
export function locationProblem(location: string): string | undefined {
  // Units and Compose files would interpret these characters.
  if (!fitsEnvFile(location) || /["$%]/.test(location))
    return "it must have no quotes, backslashes, control characters, $ or %";
  if (isBucket(location))
    return /^s3:\/\/[\w.-]+(\/|$)/.test(location) ? undefined : "it must have the form s3://BUCKET/PATH";
  if (!location.startsWith("/")) return "it must be s3://BUCKET/PATH, or an absolute directory on the first host";
  const directory = posix.join(location, "/");
  const parent = directory === "/" ? "/" : UNSUITABLE.find((path) => directory.startsWith(`${path}/`));
  return parent === undefined
    ? undefined
    : `the archiver cannot keep backups in ${parent}. Choose a directory such as /srv/backups`;
}

/** Takes a bucket's variables from the environment. Throws SHERD_CONFIG_INVALID. No message has a variable's value. */
export function parseBackupLocation(
  text: string,
  environment: Readonly<Record<string, string | undefined>>,
  warn: (warning: string) => void,
): BackupLocation {
  const problem = locationProblem(text);
  if (problem !== undefined) throw invalid(`--backup: ${problem}.`);
  if (!isBucket(text)) return { location: posix.resolve(text), variables: {} };
  const variables: Record<string, string> = {};
  for (const name of STORAGE_VARIABLES) {
    // A shell leaves a carriage return in a value that comes from a file with Windows line endings.
    const value = environment[name]?.trim() ?? "";
    if (!fitsEnvFile(value))
      throw invalid(`${name} has a single quote, a backslash or a control character. In a URL, percent-encode it.`);
    if (value !== "") variables[name] = value;
  }
  const hasKey = "AWS_ACCESS_KEY_ID" in variables;
  if (hasKey !== "AWS_SECRET_ACCESS_KEY" in variables)
    throw invalid("Set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither.");
  const file = "backup.env in the first two hosts' folders";
  if (!hasKey)
    warn(`AWS_ACCESS_KEY_ID is not set, so the archiver needs an instance role. If it has none, add a key to ${file}.`);
  if ("AWS_SESSION_TOKEN" in variables)
    warn(`The backup stops when AWS_SESSION_TOKEN expires. Put a permanent key into ${file}.`);
  for (const name of Object.keys(variables).filter((one) => /^https?_proxy$/i.test(one)))
    warn(`The archiver gets this shell's ${name}. If its host cannot reach that proxy, remove it from ${file}.`);
  for (const name of FILE_VARIABLES.filter((one) => environment[one]))
    warn(`The archiver does not get ${name}, which refers to a file of this host. Put what it needs into ${file}.`);
  return { location: text, variables };
}
