import { dirname } from "node:path";
import { type Document, isMap, isScalar, type ParsedNode } from "yaml";
import { YamlText } from "../../planning/yaml-text.ts";
import { hiddenDifferenceOf } from "../../platform/invisible-characters.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { nearest } from "./nearest.ts";
import { adviceForRedisName, redisConfProblems } from "./redis-names.ts";
import { fromText, isValue, resolvePath, type Validated, validate } from "./schema.ts";
import { type CommandName, SETTINGS, type SettingName, settingNames } from "./table.ts";

interface FileValue {
  readonly value: unknown;
  /** The file, line and column, such as `sherd.yaml:3:11`. */
  readonly place: string;
}

/** The settings of a configuration file, and a message for each problem in it. */
export interface ConfigFile {
  readonly path: string;
  readonly values: ReadonlyMap<SettingName, FileValue>;
  readonly problems: readonly string[];
}

/** Throws SHERD_CONFIG_INVALID if the file cannot be read. */
export function readConfigFile(path: string, command: CommandName): ConfigFile {
  return parseConfigFile(readTextFile(path, { code: "SHERD_CONFIG_INVALID" }), path, command);
}

function parseConfigFile(text: string, path: string, command: CommandName): ConfigFile {
  const values = new Map<SettingName, FileValue>();
  const ofRedis = redisConfProblems(text, path, command);
  if (ofRedis.length > 0) return { path, values, problems: ofRedis };
  const yaml = new YamlText(text, path, "YAML");
  const problems = [...yaml.problems];
  const { contents } = yaml.document;
  if (problems.length > 0 || contents === null || (isScalar(contents) && contents.value === null)) {
    return { path, values, problems };
  }
  if (!isMap(contents)) {
    problems.push(
      `${yaml.placeOf([])}: expected lines such as \`cacheMib: 128\`, with an ordinary space after the colon`,
    );
    return { path, values, problems };
  }
  for (const { key, value } of contents.items) {
    const keyPlace = yaml.place(isScalar(key) ? (key.range?.[0] ?? 0) : 0);
    const text = String(isScalar(key) ? key.value : key);
    const name = settingNames().find((known) => known === text);
    if (name === undefined) {
      problems.push(`${keyPlace}: ${unknownSetting(text, command)}`);
      continue;
    }
    if (!SETTINGS[name].commands.includes(command)) {
      problems.push(`${keyPlace}: ${name} is a setting of \`sherd ${SETTINGS[name].commands[0]}\` only`);
      continue;
    }
    const place = value?.range == null ? keyPlace : yaml.place(value.range[0]);
    const validated = validateNode(name, value, yaml.document);
    if (isValue(validated)) values.set(name, { value: resolvePath(name, validated.value, dirname(path)), place });
    else problems.push(`${place}: ${name}: ${validated.problem}`);
  }
  return { path, values, problems };
}

/**
 * Validates a YAML value. The forms that flags and variables accept are valid too: `"512"`, `yes`, a numeric password.
 */
function validateNode(name: SettingName, node: ParsedNode | null, document: Document): Validated {
  const value: unknown = node?.toJS(document) ?? null;
  const { type, secret } = SETTINGS[name];
  const isText = type === "text" || type === "path";
  // YAML parses `&a b` as an anchor and the string "b". A password would lose its first part without any sign.
  if (isText && (value === null || (secret === true && isScalar(node) && node.anchor !== undefined))) {
    return {
      problem: "expected a string; put it in single quotes if it contains special YAML characters such as # & ~",
    };
  }
  if (typeof value === "string") return fromText(name, value);
  // Use the source text, because YAML normalizes what it parses as a number or boolean (007 becomes 7).
  if (isText && isScalar(node)) return fromText(name, node.source ?? String(value));
  return validate(name, value);
}

export function unknownSetting(text: string, command: CommandName): string {
  const oddity = hiddenDifferenceOf(text);
  if (oddity !== undefined) return `unknown setting ${JSON.stringify(text)}: ${oddity}`;
  const advice = adviceForRedisName(text, command);
  if (advice !== undefined) return `unknown setting ${JSON.stringify(text)}; ${advice}`;
  const meant = nearest(text, settingNames(command));
  return `unknown setting ${JSON.stringify(text)}${meant === undefined ? "" : `; did you mean ${meant}?`}`;
}
