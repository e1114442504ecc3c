import { render } from "preact";
import { useState } from "preact/hooks";
import type { Session } from "../model/api.ts";
import { type SignedIn, SignedInContext, usePoll } from "./common/hooks.ts";
import { NodeAccess, RequestError } from "./common/node.ts";
import { Failure } from "./common/parts.tsx";
import { Shell } from "./shell.tsx";

const RETRY_MS = 2_000;

const signIn = async (node: NodeAccess): Promise<SignedIn> => ({ node, session: await node.get<Session>("session") });

/** Resolves with null if the default user needs a password. */
async function tryDefaultUser(): Promise<SignedIn | null> {
  try {
    return await signIn(new NodeAccess());
  } catch (error) {
    if (error instanceof RequestError && error.status === 401) return null;
    throw error;
  }
}

function SignInForm({ onSignedIn, onBack }: { onSignedIn(user: SignedIn): void; readonly onBack?: () => void }) {
  const [error, setError] = useState<Error>();
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    signIn(new NodeAccess(form.get("user") as string, form.get("password") as string)).then(onSignedIn, setError);
  };
  return (
    <form class="card sign-in" onSubmit={submit}>
      <h1 class="brand">
        <img src="console/icon.svg" alt="" /> sherd
      </h1>
      <p class="muted">Sign in as a user of the cluster.</p>
      <label>
        User
        <input name="user" defaultValue="default" autocomplete="username" autocapitalize="none" required />
      </label>
      <label>
        Password
        <input name="password" type="password" autocomplete="current-password" autofocus />
      </label>
      <Failure error={error} />
      <button type="submit" class="primary">
        Sign in
      </button>
      {onBack && (
        <button type="button" onClick={onBack}>
          Continue without a password
        </button>
      )}
    </form>
  );
}

function App() {
  // `user` is undefined until the default user has been tried, and null while the form is shown.
  const [user, setUser] = useState<SignedIn | null>();
  const [isOpen, setOpen] = useState(false);
  const begin = async (): Promise<void> => {
    const found = await tryDefaultUser();
    setOpen(found !== null);
    setUser(found);
  };
  const { error } = usePoll(user === undefined ? begin : undefined, RETRY_MS);
  if (user === undefined) return <Failure error={error} />;
  if (user === null) return <SignInForm onSignedIn={setUser} {...(isOpen && { onBack: () => setUser(undefined) })} />;
  return (
    <SignedInContext.Provider value={user}>
      <Shell onSignOut={() => setUser(null)} />
    </SignedInContext.Provider>
  );
}

render(<App />, document.getElementById("app") as HTMLElement);
