export { ScriptedClient } from "./client.ts";
export { CUT_OFF, playCutOff, SITUATIONS } from "./run.ts";
