export type * from "../../../server/src/daemon/console/api.ts";
