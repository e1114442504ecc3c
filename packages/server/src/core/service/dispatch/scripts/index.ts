/** scripts: predicts whether a script stays in its shard. It needs no node, so that a proxy can use it too. */

export { combinedScriptId, NOT_A_SCRIPT, ScriptRoutes, scriptIdOf } from "./script-routes.ts";
