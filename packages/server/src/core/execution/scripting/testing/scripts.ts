import { groupId, LEVEL_2_COMMAND_WORK_BYTES_MAX } from "../../../base/index.ts";
import { Libraries, type LibraryStore } from "../../commands/index.ts";
import { ScriptTexts, ShardScripts } from "../index.ts";
import { testLua } from "./lua.ts";

function librariesInMemory(): LibraryStore {
  let current = Libraries.NONE;
  return {
    read: () => current,
    readToReplace: () => current,
    replace(libraries) {
      current = libraries;
      return true;
    },
  };
}

/** Returns the fields that a test's command context needs to run scripts. */
export const testScripts = (): { readonly workLeft: number; readonly scripts: ShardScripts } => ({
  workLeft: LEVEL_2_COMMAND_WORK_BYTES_MAX,
  scripts: new ShardScripts({ lua: testLua, shardOf: () => groupId(1) }, new ScriptTexts(), librariesInMemory()),
});
