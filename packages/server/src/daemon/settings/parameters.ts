/** The parameters of a node that CONFIG SET changes. `table.ts` derives a startup setting from each. */
import { type LiveSetting, Settings } from "../../core/service/admin/settings/index.ts";
import type { ParameterValues } from "./values.ts";

export type Parameter = LiveSetting;
export const PARAMETERS: readonly Parameter[] = Settings.live();

/** Returns the given settings as arguments of CONFIG SET. */
export const initialParameters = (values: ParameterValues): (readonly [name: string, value: string])[] =>
  PARAMETERS.flatMap(({ names: [name = ""], startupName }) => {
    const value = values[startupName as keyof ParameterValues];
    return value === undefined ? [] : [[name, String(value)] as const];
  });
