import { useEffect, useState, type FormEvent } from "react";
import { goToProvider } from "../api/provider.ts";
import { acceptInvitation, invitation, signInOptions, type InvitedUser, type Session, type SignInOptions } from "../api/session.ts";
import { Trouble } from "../parts/trouble.tsx";

/** Somebody opens the link of an invitation, chooses a password and is signed in. */
export function Invitation({ code, error, done, leave }: { code: string; error?: unknown; done: (session: Session) => void; leave: () => void }) {
  const [who, setWho] = useState<InvitedUser>();
  const [ways, setWays] = useState<SignInOptions>();
  const [problem, setProblem] = useState(error);
  const [busy, setBusy] = useState(false);

  useEffect(() => {
    invitation(code).then(setWho, setProblem);
    signInOptions().then(setWays, () => {});
  }, [code]);

  async function submit(e: FormEvent<HTMLFormElement>) {
    e.preventDefault();
    const typed = Object.fromEntries(new FormData(e.currentTarget)) as Record<string, string>;
    if (typed.password !== typed.again) {
      setProblem(new Error("The two passwords differ."));
      return;
    }
    setBusy(true);
    setProblem(undefined);
    try {
      done(await acceptInvitation({ code, email: who?.email ? undefined : typed.email?.trim(), name: typed.name?.trim(), password: typed.password }));
    } catch (e) {
      setProblem(e);
      setBusy(false);
    }
  }

  if (!who) {
    if (!problem) return null;
    return (
      <main className="sign-in stack">
        <h1>Tunemesh</h1>
        <Trouble error={problem} />
        <p>
          <button className="link" onClick={leave}>
            Sign in
          </button>
        </p>
      </main>
    );
  }
  return (
    <main className="sign-in">
      <h1>{who.known ? "Choose a new password" : who.admin ? "Create an admin account" : "Welcome to Tunemesh"}</h1>
      {!who.known && (
        <p className="second after">{who.admin ? "Admins manage nodes, accounts and servers, and can invite others." : "Choose a password for your account."}</p>
      )}
      <form onSubmit={submit}>
        {who.email ? (
          <>
            <input type="hidden" name="username" autoComplete="username" value={who.email} />
            <p className="strong">{who.email}</p>
          </>
        ) : (
          <>
            <label htmlFor="email">E-mail</label>
            <input id="email" name="email" type="email" required autoFocus autoComplete="username" />
          </>
        )}
        {!who.known && (
          <>
            <label htmlFor="name">Name</label>
            <input id="name" name="name" required maxLength={128} defaultValue={who.name} autoComplete="name" />
          </>
        )}
        <label htmlFor="password">Password</label>
        <input id="password" name="password" type="password" required minLength={10} autoComplete="new-password" aria-describedby="rule" />
        <p id="rule" className="second small">
          10 characters or more. A few words are easy to remember.
        </p>
        <label htmlFor="again">Password again</label>
        <input id="again" name="again" type="password" required autoComplete="new-password" />
        <Trouble error={problem} />
        <button className="button primary" disabled={busy}>
          {who.known ? "Change the password" : "Create the account"}
        </button>
      </form>
      {ways?.provider && !who.known && (
        <p>
          <button className="link second" onClick={() => void goToProvider({ for: "invitation", invite: code }).catch(setProblem)}>
            Use {ways.provider} instead of a password
          </button>
        </p>
      )}
    </main>
  );
}
