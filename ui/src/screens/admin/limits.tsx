import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import type { FormEvent } from "react";
import { changeLimits, limits } from "../../api/calls.ts";
import type { RateLimits } from "../../api/types.ts";
import { Trouble } from "../../parts/trouble.tsx";

const fields = { requests: ["Requests", 100], jobs: ["New jobs", 5], ai: ["Questions to the assistant", 10] } as const;

/** How much one person may ask of the servers. */
export function Limits() {
  const client = useQueryClient();
  const { data, error } = useQuery(limits);
  const change = useMutation({ mutationFn: changeLimits, onSuccess: () => client.invalidateQueries({ queryKey: limits.queryKey }) });
  function submit(e: FormEvent<HTMLFormElement>) {
    e.preventDefault();
    const typed = new FormData(e.currentTarget);
    change.mutate(Object.fromEntries(Object.keys(fields).map((name) => [name, Number(typed.get(name) || 0)])) as RateLimits);
  }
  return (
    <section className="section stack limits">
      <h2>Limits</h2>
      <p>Each person may send this many per minute. Leave a field empty for the default limit; −1 means no limit.</p>
      {data && (
        <form key={JSON.stringify(data)} className="row" aria-label="Limits" onSubmit={submit}>
          {Object.entries(fields).map(([name, [label, usual]]) => (
            <label key={name}>
              {label} <input name={name} type="number" min="-1" defaultValue={data[name as keyof RateLimits] || ""} placeholder={String(usual)} />
            </label>
          ))}
          <button className="button" disabled={change.isPending}>
            Save the limits
          </button>
        </form>
      )}
      <Trouble error={error ?? change.error} />
    </section>
  );
}
