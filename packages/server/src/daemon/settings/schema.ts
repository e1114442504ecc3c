import { z } from "zod";
import { hostSchema, listenSchema } from "../../planning/cluster-file.ts";
import { placeholderProblemOf, placeholderWarningOf } from "../../platform/placeholders.ts";
import { userPath } from "../../platform/user-path.ts";
import { SETTINGS, type Setting, type SettingName } from "./table.ts";

/** The result of validation: the value, or the reason why it is invalid. */
export type Validated = { readonly value: unknown } | { readonly problem: string };
export const isValue = (validated: Validated): validated is { readonly value: unknown } => "value" in validated;

/** Matches `host:port` or `[address]:port`. The port is required, because a seed can use any peer port. */
const SOCKET = /^(?:\[([0-9a-fA-F:.]+)\]|([A-Za-z0-9._-]+)):(\d{1,5})$/;
export const socketSchema: z.ZodType<string> = z.string().refine(
  (text) => {
    const match = SOCKET.exec(text);
    const port = Number(match?.[3]);
    return port >= 1 && port <= 65_535 && hostSchema.safeParse(match?.[1] ?? match?.[2]).success;
  },
  { error: "expected addresses such as 10.0.0.2:7100" },
);

const TEXT_CHARACTERS_MAX = 4_096;

function schemaOf(setting: Setting): z.ZodType {
  switch (setting.type) {
    case "integer":
    case "port": {
      const error = `expected an integer from ${setting.min} to ${setting.max}`;
      return z.int({ error }).min(setting.min, { error }).max(setting.max, { error });
    }
    case "boolean":
      return z.boolean({ error: "expected true or false" });
    case "choice":
      return z.enum([...(setting.choices ?? [])], { error: `expected one of ${setting.choices?.join(", ")}` });
    case "sockets":
      return z
        .array(socketSchema, { error: "expected a list of addresses" })
        .max(setting.itemsMax, { error: `at most ${setting.itemsMax} addresses are allowed` });
    case "reach":
      return hostSchema;
    case "listen":
      return listenSchema;
    default: {
      const error = `expected a string of 1 to ${TEXT_CHARACTERS_MAX} characters`;
      const { problemOf } = setting;
      // Such a setting decides by itself whether it may be empty.
      if (problemOf !== undefined)
        return z
          .string({ error })
          .refine((text) => problemOf(text) === undefined, { error: ({ input }) => problemOf(input as string) });
      return z.string({ error }).min(1, { error }).max(TEXT_CHARACTERS_MAX, { error });
    }
  }
}

const schemas: ReadonlyMap<string, z.ZodType> = new Map(
  Object.entries(SETTINGS).map(([name, setting]) => [name, schemaOf(setting)]),
);

/** Validates a typed value, as a file or a program provides it. */
export function validate(name: SettingName, value: unknown): Validated {
  const problem = SETTINGS[name].secret === true ? placeholderProblemOf(String(value)) : undefined;
  if (problem !== undefined) return { problem };
  const result = (schemas.get(name) as z.ZodType).safeParse(value);
  if (result.success) return { value: result.data };
  const why = result.error.issues[0]?.message ?? "this value is invalid";
  if (SETTINGS[name].secret === true) return { problem: why };
  const literal = [value]
    .flat()
    .map((item) => (typeof item === "string" ? placeholderWarningOf(item) : undefined))
    .find(Boolean);
  return { problem: `${why}, not ${shown(value)}${literal === undefined ? "" : `; it ${literal}`}` };
}

const SHOWN_CHARACTERS_MAX = 64;

/** An invalid address may be a URL, whose credentials are left out. */
function shown(value: unknown): string {
  const text = (JSON.stringify(value) ?? String(value)).replace(/"[^"]*:.*@/s, '"...@');
  return text.length > SHOWN_CHARACTERS_MAX ? `${text.slice(0, SHOWN_CHARACTERS_MAX)}...` : text;
}

const BOOLEANS: Readonly<Record<string, boolean>> = {
  true: true,
  yes: true,
  on: true,
  1: true,
  false: false,
  no: false,
  off: false,
  0: false,
};

/**
 * Parses and validates the text of a flag or variable. Text that does not convert to the setting's type stays a string,
 * so that the schema reports the expected type.
 */
export function fromText(name: SettingName, text: string): Validated {
  const { type, secret } = SETTINGS[name];
  // Secrets and paths are not trimmed, because they may start or end with a space.
  if (secret === true || type === "path") return validate(name, text);
  const plain = text.trim();
  if (type === "integer" || type === "port") return validate(name, /^-?\d{1,16}$/.test(plain) ? Number(plain) : plain);
  if (type === "boolean") return validate(name, BOOLEANS[plain.toLowerCase()] ?? plain);
  if (type === "sockets") {
    return validate(
      name,
      plain.split(",").map((item) => item.trim()),
    );
  }
  return validate(name, plain);
}

/** Resolves a path setting, relative to `directory` if it comes from a file there. Other values are returned as is. */
export const resolvePath = (name: SettingName, value: unknown, directory?: string): unknown =>
  SETTINGS[name].type === "path" ? userPath(value as string, directory) : value;

/** The inverse of `fromText`. */
export const textOf = (value: unknown): string => (Array.isArray(value) ? value.join(",") : String(value));
