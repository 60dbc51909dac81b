import { useQuery, useQueryClient } from "@tanstack/react-query";
import { useState, type FormEvent } from "react";
import { changeUser, deleteUser, invitationLink, invite, inviteAgain, provider, users, type Invitation, type User, type UserChange } from "../../api/accounts.ts";
import { session } from "../../api/calls.ts";
import { Command } from "../../parts/command.tsx";
import { ago, moment } from "../../parts/format.ts";
import { useQuestion } from "../../parts/question.ts";
import { Pending, Trouble } from "../../parts/trouble.tsx";

interface Invited {
  who: string;
  invitation: Invitation;
}

const signsIn = (u: User) => !u.disabled && (u.signs_in_with?.length ?? 0) > 0;

/** Whether an admin can sign in without a token. */
export const adminSignsIn = (list: User[] = []) => list.some((u) => u.admin && signsIn(u));

/** The people with an account, and how others get one. */
export function Accounts() {
  const { data, error, refetch } = useQuery(users);
  const [invited, setInvited] = useState<Invited>();
  if (!data) return <Pending error={error} again={() => void refetch()} />;
  const admins = data.filter((u) => u.admin && signsIn(u));
  return (
    <section>
      <h2>Accounts</h2>
      {data.length > 0 ? (
        <table className="accounts">
          <thead>
            <tr>
              <th>Name</th>
              <th className="rest">E-mail</th>
              <th>Role</th>
              <th className="rest">Last sign-in</th>
              <th>
                <span className="hidden">Actions</span>
              </th>
            </tr>
          </thead>
          <tbody>
            {data.map((u) => (
              <Row key={u.id} user={u} last={admins.length === 1 && admins[0] === u} invited={setInvited} />
            ))}
          </tbody>
        </table>
      ) : (
        <p className="second after">Nobody has an account yet. Invite yourself first, as an admin.</p>
      )}
      <Invite first={admins.length === 0} invited={setInvited} />
      {invited && (
        <div className="made stack" role="status">
          <p>
            Send this link to {invited.who}. It works once, until {moment(invited.invitation.expires_at).slice(0, 16)}.
          </p>
          <Command key={invited.invitation.code}>{invitationLink(invited.invitation)}</Command>
        </div>
      )}
      <SingleSignOn />
    </section>
  );
}

function Row({ user: u, last, invited }: { user: User; last: boolean; invited: (i: Invited) => void }) {
  const client = useQueryClient();
  const me = useQuery(session).data;
  const { asking: open, setAsking: setOpen, button: opener } = useQuestion();
  const { asking, setAsking, button } = useQuestion();
  const [error, setError] = useState<unknown>();
  const name = u.name || u.email || "Invited admin";

  async function act(what: () => Promise<unknown>) {
    setError(undefined);
    try {
      await what();
      setOpen(false);
      await client.invalidateQueries({ queryKey: users.queryKey });
    } catch (e) {
      setError(e);
    } finally {
      setAsking(false);
    }
  }
  const change = (c: UserChange) => () => void act(() => changeUser(u.id, c));
  const link = () => void act(async () => invited({ who: name, invitation: await inviteAgain(u.id) }));
  const status = u.disabled ? "Disabled" : signsIn(u) ? (u.signed_in_at ? ago(u.signed_in_at) : "Never") : "Invited";

  return (
    <tr className={u.disabled ? "second" : ""}>
      <td>
        {name}
        {me?.user_id === u.id && <span className="second"> (you)</span>}
        {(!signsIn(u) || u.disabled) && <span className="second narrow">, {status.toLowerCase()}</span>}
        <Trouble error={error} />
      </td>
      <td className="rest">{u.email || "–"}</td>
      <td>{u.admin ? "Admin" : "User"}</td>
      <td className="rest second" title={u.signed_in_at && moment(u.signed_in_at)}>
        {status}
      </td>
      <td className="actions">
        {asking ? (
          <>
            <button className="link failed" onClick={() => void act(() => deleteUser(u.id))} autoFocus>
              Delete the account
            </button>
            <button className="link" onClick={() => setAsking(false)}>
              Keep
            </button>
          </>
        ) : open ? (
          <>
            {!u.disabled && (
              <button className="link" onClick={link} autoFocus>
                {signsIn(u) ? "New password" : "New link"}
              </button>
            )}
            {last ? (
              <span className="second">The only admin</span>
            ) : (
              <>
                <button className="link" onClick={change({ admin: !u.admin })}>
                  {u.admin ? "Remove admin role" : "Make admin"}
                </button>
                <button className="link" onClick={change({ disabled: !u.disabled })}>
                  {u.disabled ? "Enable" : "Disable"}
                </button>
                <button ref={button} className="link" onClick={() => setAsking(true)}>
                  Delete
                </button>
              </>
            )}
            <button className="link second" onClick={() => setOpen(false)}>
              Close
            </button>
          </>
        ) : (
          <button ref={opener} className="link" aria-label={`Change ${name}`} onClick={() => setOpen(true)}>
            Change
          </button>
        )}
      </td>
    </tr>
  );
}

function Invite({ first, invited }: { first: boolean; invited: (i: Invited) => void }) {
  const client = useQueryClient();
  const [error, setError] = useState<unknown>();
  const [busy, setBusy] = useState(false);

  async function submit(e: FormEvent<HTMLFormElement>) {
    e.preventDefault();
    const form = e.currentTarget;
    const typed = Object.fromEntries(new FormData(form)) as Record<string, string>;
    setBusy(true);
    setError(undefined);
    try {
      const { user, invitation } = await invite({ email: typed.email!.trim(), admin: typed.role === "admin" });
      if (invitation) invited({ who: user.email, invitation });
      form.reset();
      await client.invalidateQueries({ queryKey: users.queryKey });
    } catch (e) {
      setError(e);
    } finally {
      setBusy(false);
    }
  }

  return (
    <>
      <form className="row new-token" onSubmit={submit}>
        <input name="email" type="email" aria-label="E-mail" placeholder="anna@example.org" required maxLength={254} autoComplete="off" />
        <select key={String(first)} name="role" aria-label="Role of the account" defaultValue={first ? "admin" : "user"}>
          <option value="user">User</option>
          <option value="admin">Admin</option>
        </select>
        <button className="button" disabled={busy}>
          Invite
        </button>
      </form>
      <Trouble error={error} />
    </>
  );
}

/** The OpenID provider. It is set up on the command line, together with its secret. */
function SingleSignOn() {
  const { data } = useQuery(provider);
  if (data === undefined) return null;
  if (data === null) {
    return (
      <div className="made stack">
        <p className="second">To let people sign in with an OpenID provider, such as Keycloak, Entra ID or Google:</p>
        <Command>tunemesh cluster openid --help</Command>
      </div>
    );
  }
  return (
    <div className="made stack">
      <p>
        People can also sign in with {data.name ? `${data.name} (${data.issuer})` : data.issuer}.{!data.rules?.length && " They need an invitation first."}
      </p>
      {data.rules && data.rules.length > 0 && (
        <ul>
          {data.rules.map((r) => (
            <li key={r.group + r.workspace}>
              {r.group === "*" ? "Everybody there" : `The group ${r.group}`}: {r.admin ? "admin of the mesh" : `${r.role} of the workspace ${r.workspace}`}
            </li>
          ))}
        </ul>
      )}
    </div>
  );
}
