import { useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { users } from "../../api/accounts.ts";
import { revokeToken, tokens as tokensQuery } from "../../api/calls.ts";
import type { Token } from "../../api/types.ts";
import { ago, count, moment } from "../../parts/format.ts";
import { useQuestion } from "../../parts/question.ts";
import { Trouble } from "../../parts/trouble.tsx";
import { adminSignsIn } from "./accounts.tsx";
import { NewToken } from "./new-token.tsx";
import { roles } from "./roles.ts";

const expired = (t: Token) => t.expires_at !== undefined && Date.parse(t.expires_at) < Date.now();

/** Everyone with access, by what they may do. */
export function Access({ tokens }: { tokens: Token[] }) {
  const signsIn = adminSignsIn(useQuery(users).data);
  const used = roles.filter((r) => r.person || tokens.some((t) => t.role === r.role));
  return (
    <section className="section">
      <h2>Access tokens</h2>
      <p className="second">For programs and nodes. A personal token never grants more than its owner's account.</p>
      <table className="access">
        <thead className="hidden">
          <tr>
            <th>Name</th>
            <th>Valid</th>
            <th>Created</th>
            <th>Action</th>
          </tr>
        </thead>
        {used.map((r) => {
          const own = tokens.filter((t) => t.role === r.role);
          const valid = own.filter((t) => !expired(t));
          return (
            <tbody key={r.role}>
              <tr>
                <th colSpan={4} scope="rowgroup">
                  <span className="strong">{r.title}</span> <span className="second">{r.may}</span>
                </th>
              </tr>
              {own.map((t) => (
                <Row key={t.id} token={t} last={!signsIn && r.role === "admin" && valid.length === 1 && valid[0] === t} />
              ))}
              {own.length === 0 && (
                <tr>
                  <td colSpan={4} className="second">
                    Nobody
                  </td>
                </tr>
              )}
            </tbody>
          );
        })}
      </table>
      <NewToken valid={tokens} />
    </section>
  );
}

/** The last admin keeps access: nobody else could give it back. */
function Row({ token: t, last }: { token: Token; last: boolean }) {
  const client = useQueryClient();
  const { asking, setAsking, button } = useQuestion();
  const [error, setError] = useState<unknown>();
  async function revoke() {
    setError(undefined);
    try {
      await revokeToken(t.id);
      await client.invalidateQueries({ queryKey: tokensQuery.queryKey });
    } catch (e) {
      setError(e);
      setAsking(false);
    }
  }
  const uses = t.max_uses ? `, used ${count(t.used_by?.length ?? 0)} of ${count(t.max_uses)} times` : "";
  return (
    <tr>
      <td>
        {t.name}
        <Trouble error={error} />
      </td>
      <td className="second">
        {t.expires_at ? `${expired(t) ? "Expired" : "Until"} ${moment(t.expires_at).slice(0, 16)}` : "No expiry"}
        {uses}
      </td>
      <td className="second created" title={moment(t.created_at)}>
        {ago(t.created_at)}
      </td>
      <td className="actions">
        {last ? (
          <span className="second">The only admin</span>
        ) : asking ? (
          <>
            <button className="link failed" onClick={() => void revoke()} autoFocus>
              End access now
            </button>
            <button className="link" onClick={() => setAsking(false)}>
              Keep
            </button>
          </>
        ) : (
          <button ref={button} className="link" aria-label={`Revoke ${t.name}`} onClick={() => setAsking(true)}>
            Revoke
          </button>
        )}
      </td>
    </tr>
  );
}
