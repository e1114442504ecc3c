import { z } from "zod";
import { SherdError } from "../core/base/index.ts";

const RULE = "1 to 253 letters, digits, dots, colons, dashes or underscores";

/** The name of a machine. Every host name, IP address and name of a Kubernetes node is valid. */
export const machineSchema: z.ZodType<string> = z.string().regex(/^[A-Za-z0-9._:-]{1,253}$/, RULE);

/** Throws SHERD_CONFIG_INVALID, naming the option, unless the text is a valid name of a machine. */
export function checkMachine(text: string, option: string): void {
  if (machineSchema.safeParse(text).success) return;
  throw new SherdError("SHERD_CONFIG_INVALID", `${option} ${JSON.stringify(text)}: a machine's name has ${RULE}.`);
}
