import { type GroupId, groupId, type Rules, slot } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import {
  array,
  encodeFence,
  err,
  errorReply,
  INDETERMINATE,
  integer,
  isRetryableError,
  noEffectError,
  OK,
  type Reply,
  SET_FENCE,
} from "../../execution/commands/index.ts";
import { type ClusterMap, type MapEdit, type RespEndpoint } from "../../replication/cluster/index.ts";
import type { Request } from "../../replication/replica/index.ts";
import type { LocalMap } from "../cluster-map/local-map.ts";
import type { MapChanges } from "../cluster-map/map-changes.ts";
import type { ReplicationProgress } from "../replication-progress.ts";
import { StandbyRelease } from "./standby-release.ts";

const STILL_WRITABLE = "this cluster accepts writes, and only a read-only cluster can be demoted";
const LOADED_AGAIN =
  "a replayer has just begun to load this cluster, which stays read-only; check that the replayer still runs";
/** Its prefix is not LOADING, because clients would repeat the command, and open the standby at the end of its load. */
const STILL_LOADING = err(
  "this standby is being loaded, so its data is incomplete, and it stays read-only. Let its replayer finish. If it was " +
    "complete before, `sherd restore --promote --force` opens it. As a last resort, stop the replayer, send " +
    "SHERD.STANDBY REPORT 1 DOUBTFUL, and repeat this command: any key may then be missing or outdated.",
);
const RAISING_LEVEL = noEffectError("TRYAGAIN", "The cluster is raising its format level");

/** The setting has changed by now, so the error must not be one that denies an effect. */
const unconfirmed = (cause: string): Reply =>
  errorReply(INDETERMINATE.kind, `Not all shards have confirmed the change. Repeat the command. ${cause}`);

const unfinished = (cause: string): Reply =>
  errorReply(
    INDETERMINATE.kind,
    `The standby may have stopped following, but may not be open yet. Repeat the command. ${cause}`,
  );

type Done = (reply: Reply) => void;

interface SwitchDependencies {
  readonly env: Pick<Env, "wallMs">;
  readonly map: Pick<LocalMap, "current">;
  readonly mapChanges: Pick<MapChanges, "edit">;
  /** The rules that all nodes know. */
  readonly rules: Rules;
  sendMapToPeers(): void;
}

type OtherSettings = Pick<MapEdit, "settings" | "parameters">;

interface RoutingNode {
  coordinate(request: Request): void;
  queryProgress(group: GroupId, complete: (progress: ReplicationProgress | undefined) => void): void;
}

/**
 * Changes the setting `read-only` together with the shards' write fence (docs/inside/cross-shard.md#the-write-fence).
 * Every method is idempotent.
 */
export class ReadOnlySwitch {
  readonly #deps: SwitchDependencies;
  readonly #node: RoutingNode;

  constructor(deps: SwitchDependencies, node: RoutingNode) {
    this.#deps = deps;
    this.#node = node;
  }

  /** Replies with each shard's group, followed by an index that covers all writes that the shard ever acknowledges. */
  fence(done: Done): void {
    const edit = ({ standby }: ClusterMap): MapEdit => ({
      settings: { readOnly: true },
      ...(standby && { standby: { ...standby, isFenced: true } }),
    });
    this.#change(edit, true, done, (groups) => this.#readIndexes(groups, done));
  }

  beginStandby(done: Done): void {
    const edit = (map: ClusterMap): MapEdit => ({
      settings: { readOnly: true },
      standby: { ...(map.standby ?? this.#loadAfter(map)), isFenced: false },
    });
    this.#change(edit, false, done, () => done(OK));
  }

  /** Replies with OK once no client can see a later write, until the load ends (see `LoadGuard`). */
  beginLoad(isDoubtful: boolean, done: Done): void {
    const edit = (map: ClusterMap): MapEdit | string => {
      if (map.standby === undefined) return "this cluster is not a standby, so it cannot begin a load";
      if (map.standby.isFenced === true)
        return "a promotion has fenced this standby; SHERD.STANDBY BEGIN lifts the fence";
      return { standby: { ...this.#loadAfter(map), isDoubtful: isDoubtful || map.standby.isDoubtful === true } };
    };
    this.#change(edit, false, done, () => done(OK));
  }

  #loadAfter({ standby, version }: ClusterMap): NonNullable<ClusterMap["standby"]> {
    const timeMs = standby?.isLoading === true ? standby.timeMs : Math.floor(this.#deps.env.wallMs());
    return { timeMs, isLoading: true, loadVersion: version };
  }

  /** Replies with OK once this node has the map with the demotion, and has sent it to the others. */
  demote(otherSite: readonly RespEndpoint[], done: Done): void {
    const deps = this.#deps;
    let firstVersion: number | undefined;
    deps.mapChanges.edit(
      ({ version, settings, demotedAt = 0, otherSite: named = [] }) => {
        firstVersion ??= version;
        // A proposal whose reply was lost may have been applied, and a second one would close the connections again.
        if (demotedAt > firstVersion && JSON.stringify(named) === JSON.stringify(otherSite)) return undefined;
        return settings?.readOnly === true ? { expected: version, demote: true, otherSite } : STILL_WRITABLE;
      },
      (reply) => {
        if (reply === OK) deps.sendMapToPeers();
        done(reply);
      },
    );
  }

  /**
   * Also changes the `others` among the settings. A standby first loses its follower and resumes expiry. It is refused
   * during a load, which includes the follower's setup, when no checkpoint exists whose deletion would fence it. A
   * promotion has checked the data and fenced the follower itself, and keeps the checkpoint in case it is repeated.
   */
  allowWrites(others: OtherSettings, isPromotion: boolean, done: Done): void {
    if (others.parameters !== undefined && !this.#deps.rules.sharesNodeParameters) return done(RAISING_LEVEL);
    let found: ClusterMap["standby"];
    // An edit that changes nothing is a linearizable read of the map.
    const read = ({ standby }: ClusterMap): undefined => {
      found = standby;
    };
    this.#deps.mapChanges.edit(read, (reply) => {
      if (reply !== OK) return done(reply);
      if (found === undefined) return this.#open(others, undefined, done);
      const { loadVersion, isLoading } = found;
      if (isLoading && !isPromotion) return done(STILL_LOADING);
      const finish: Done = (last) => done(last.type === "error" && last.kind !== "ERR" ? unfinished(last.text) : last);
      this.#release(isPromotion, (released) =>
        released === OK ? this.#open(others, loadVersion, finish) : finish(released),
      );
    });
  }

  #release(keepsCheckpoint: boolean, done: Done): void {
    const unfence = ({ standby }: ClusterMap): MapEdit => ({
      ...(standby && { standby: { ...standby, isFenced: false } }),
    });
    const release = new StandbyRelease({
      coordinate: (request) => this.#node.coordinate(request),
      liftFence: (lifted) => this.#change(unfence, false, lifted, () => lifted(OK)),
    });
    if (keepsCheckpoint) release.resumeExpiry(done);
    else release.fenceFollower((reply) => (reply === OK ? release.resumeExpiry(done) : done(reply)));
  }

  /** `releasedLoad` is the `loadVersion` of the standby that has been released. A later load has a new checkpoint. */
  #open(others: OtherSettings, releasedLoad: number | undefined, done: Done): void {
    const edit = ({ standby }: ClusterMap): MapEdit | string =>
      standby === undefined || standby.loadVersion === releasedLoad
        ? { ...others, settings: { ...others.settings, readOnly: false }, standby: null }
        : LOADED_AGAIN;
    this.#change(edit, false, done, () => done(OK));
  }

  /** The map is edited even if it has the setting, because its version orders this change with concurrent ones. */
  #change(
    edit: (map: ClusterMap) => MapEdit | string,
    isFenced: boolean,
    fail: Done,
    next: (groups: GroupId[]) => void,
  ): void {
    const deps = this.#deps;
    const complete = (reply: Reply): void => {
      if (reply.type === "array")
        next(reply.items.flatMap((item) => (item.type === "integer" ? [groupId(Number(item.value))] : [])));
      else fail(reply.type === "error" && isRetryableError(reply) ? unconfirmed(reply.text) : reply);
    };
    let version = 0;
    let isStandby = false;
    deps.mapChanges.edit(
      (map) => {
        version = map.version;
        const made = edit(map);
        if (typeof made === "string") return made;
        isStandby = made.standby !== undefined && made.standby !== null;
        return { ...made, expected: version };
      },
      (reply) => {
        if (reply !== OK) return fail(reply);
        deps.sendMapToPeers();
        const args = [encodeFence({ version, isFenced, isStandby })];
        this.#node.coordinate({ spec: SET_FENCE, args, slot: slot(0), redirect: false, allowStale: false, complete });
      },
    );
  }

  /** Each shard has prepared the fence, so a linearizable read finds an index at or after it. */
  #readIndexes(groups: readonly GroupId[], done: Done): void {
    const indexes = new Map<GroupId, number | undefined>();
    for (const asked of groups) {
      this.#node.queryProgress(asked, (progress) => {
        indexes.set(asked, progress?.applied);
        if (indexes.size < groups.length) return;
        const silent = groups.find((group) => indexes.get(group) === undefined);
        if (silent !== undefined) return done(unconfirmed(`Shard ${silent} does not answer`));
        done(array(groups.flatMap((group) => [integer(group), integer(indexes.get(group) as number)])));
      });
    }
  }
}
