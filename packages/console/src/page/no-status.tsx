import { escaped, latin1Bytes } from "../model/bytes.ts";
import { useSignedIn } from "./common/hooks.ts";
import { Card } from "./common/parts.tsx";

/** Stands in for Overview and Cluster if the user may not run INFO. */
export function NoStatus() {
  const { session } = useSignedIn();
  const user = escaped(latin1Bytes(session.user));
  return (
    <Card title="The cluster's status is hidden">
      <div class="explanation">
        <p>
          Overview and Cluster need permission to run <code>INFO</code>, which the user <code>{user}</code> does not
          have. This says nothing about the health of the cluster.
        </p>
        <p>
          An administrator can grant it with <code>ACL SETUSER {user} +info</code>. Then sign in again.
        </p>
        {session.refusals.commands === undefined && (
          <p>
            You can still <a href="#/data">browse keys</a> and <a href="#/commands">run commands</a>, as far as your
            rules allow.
          </p>
        )}
      </div>
    </Card>
  );
}
