import { type Environment, invalid, possibleSettings } from "./variables.ts";

/** Throws SHERD_CONFIG_INVALID for unknown variables. It is for commands that do not call `resolveSettings`. */
export async function checkVariables(environment: Environment): Promise<void> {
  if (possibleSettings(environment).length === 0) return;
  // The table of settings loads libraries.
  const { unknownVariables } = await import("./unknown-variables.ts");
  const problems = unknownVariables(environment);
  if (problems.length > 0) throw invalid(problems);
}
