export { CUT_OFF, playCutOff, SITUATIONS } from "./run.ts";
