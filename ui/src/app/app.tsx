import { Component, useEffect, useRef, useState, type ReactNode } from "react";
import { useQuery } from "@tanstack/react-query";
import { nodes } from "../api/calls.ts";
import { connect } from "../api/accounts.ts";
import { follow, useBehind } from "../api/live.ts";
import { onSignedOut } from "../api/http.ts";
import { backFromProvider } from "../api/provider.ts";
import { acceptInvitation, currentSession, signIn, signOut, takeLink, type Session } from "../api/session.ts";
import { clock, plural } from "../parts/format.ts";
import { Trouble } from "../parts/trouble.tsx";
import { Approve } from "./approve.tsx";
import { Drop } from "./drop.tsx";
import { Invitation } from "./invitation.tsx";
import { queries } from "./queries.ts";
import { Link, match, navigate, useLocation } from "./router.tsx";
import { screens } from "./screens.tsx";
import { SignIn } from "./sign-in.tsx";
import { Workspaces } from "./workspaces.tsx";
import "./app.css";

type Access = { session: Session; approve?: string } | { signIn: true; error?: unknown; approve?: string } | { invite: string; error?: unknown } | undefined;

/** Finds out who uses the page, from a link, from the OpenID provider, or from the session. */
async function enter(): Promise<Access> {
  const link = takeLink();
  const back = backFromProvider();
  if (link.invite) return { invite: link.invite };
  if (back) return returned(back);
  const approve = link.approve;
  try {
    return { session: link.code ? await signIn({ code: link.code }) : await currentSession(), approve };
  } catch (error) {
    return { signIn: true, error: link.code ? error : undefined, approve };
  }
}

async function returned({ purpose, answer, error }: NonNullable<ReturnType<typeof backFromProvider>>): Promise<Access> {
  const { approve, invite } = purpose;
  try {
    if (!answer) throw error;
    if (invite) return { session: await acceptInvitation({ code: invite, provider: answer }) };
    if (purpose.for === "sign-in") return { session: await signIn({ provider: answer }), approve };
    await connect(answer);
    navigate("/profile", { replace: true });
    return { session: await currentSession() };
  } catch (error) {
    if (purpose.for === "connect") {
      navigate("/profile?error=" + encodeURIComponent(error instanceof Error ? error.message : String(error)), { replace: true });
      return { session: await currentSession() };
    }
    return invite ? { invite, error } : { signIn: true, error, approve };
  }
}

let entering: Promise<Access> | undefined; // the links work once, also if React starts twice

export function App() {
  const [access, setAccess] = useState<Access>();

  useEffect(() => {
    entering ??= enter();
    entering.then(setAccess, (error) => setAccess({ signIn: true, error }));
    return onSignedOut(() => setAccess({ signIn: true }));
  }, []);

  if (!access) return null;
  if ("invite" in access) {
    return <Invitation code={access.invite} error={access.error} done={(session) => setAccess({ session })} leave={() => setAccess({ signIn: true })} />;
  }
  if (!("session" in access)) {
    return <SignIn error={access.error} approve={access.approve} done={(session) => setAccess({ session, approve: access.approve })} />;
  }
  const { session, approve } = access;
  if (approve) return <Approve code={approve} session={session} leave={() => setAccess({ session })} />;

  async function leave() {
    await signOut();
    queries.clear();
    setAccess({ signIn: true });
  }
  return <Page session={session} leave={leave} />;
}

function Page({ session, leave }: { session: Session; leave: () => void }) {
  const { path } = useLocation();
  const main = useRef<HTMLElement>(null);
  const first = useRef(true);

  useEffect(() => {
    const stop = new AbortController();
    void follow(queries, stop.signal);
    return () => stop.abort();
  }, []);

  // A new screen begins at its heading, also for people who do not see it.
  useEffect(() => {
    if (!first.current) main.current?.focus({ preventScroll: true });
    first.current = false;
  }, [path]);

  const found = screens.map((s) => ({ screen: s, parameters: match(s.path, path) })).find((f) => f.parameters);
  const menu = found?.screen.under ?? found?.screen.path;
  return (
    <>
      <a className="button skip" href="#main" onClick={(e) => (e.preventDefault(), main.current?.focus())}>
        Skip to content
      </a>
      <header className="top">
        <div>
          <Link href="/" className="brand">
            Tunemesh
          </Link>
          <nav aria-label="Main">
            {screens.map((s) =>
              s.menu && (!s.admin || session.role === "admin") ? (
                <Link key={s.path} href={s.path} aria-current={s.path === menu ? "page" : undefined}>
                  {s.menu}
                </Link>
              ) : null,
            )}
          </nav>
          <Workspaces />
          <Nodes />
          {path !== "/new" && (
            <Link href="/new" className="button primary">
              New job
            </Link>
          )}
        </div>
      </header>
      <Silence />
      <Drop />
      <main id="main" ref={main} tabIndex={-1} className="page">
        <Boundary key={path}>{found ? <found.screen.show {...found.parameters} /> : <Missing path={path} />}</Boundary>
      </main>
      <footer className="bottom">
        <span>
          Signed in as {session.user_id ? <Link href="/profile">{session.name}</Link> : session.name}
          {session.name !== session.role && `, ${session.role}`}
        </span>
        <button className="link" onClick={leave}>
          Sign out
        </button>
        <a href="/docs">API</a>
      </footer>
    </>
  );
}

/** How many nodes there are, and how many of them work. */
function Nodes() {
  const { data } = useQuery(nodes);
  if (!data) return null;
  const alive = data.filter((m) => m.status === "alive");
  const busy = alive.filter((m) => m.running > 0).length;
  return (
    <span className="second nodes">
      {plural(alive.length, "node")}, {busy} busy
    </span>
  );
}

function Silence() {
  const since = useBehind();
  if (!since) return null;
  return (
    <div className="notice" role="status">
      <div className="waiting">The server does not respond. What you see is from {clock(new Date(since))}; it updates as soon as the server is back.</div>
    </div>
  );
}

function Missing({ path }: { path: string }) {
  return (
    <div className="empty">
      <h1>There is no page here</h1>
      <p>
        Nothing is at <code>{path}</code>. <Link href="/">See all jobs</Link>
      </p>
    </div>
  );
}

/** Keeps the menu usable if a screen fails. */
class Boundary extends Component<{ children: ReactNode }, { error?: Error }> {
  override state: { error?: Error } = {};
  static getDerivedStateFromError = (error: Error) => ({ error });
  override render() {
    if (!this.state.error) return this.props.children;
    return (
      <>
        <h1>Something went wrong</h1>
        <Trouble error={this.state.error} again={() => this.setState({ error: undefined })} />
      </>
    );
  }
}
