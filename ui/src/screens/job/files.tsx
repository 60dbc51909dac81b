import { useQuery } from "@tanstack/react-query";
import { fileLink, jobFiles } from "../../api/calls.ts";
import type { Parity, JobDetail, JobFile } from "../../api/types.ts";
import { bytes, count } from "../../parts/format.ts";

/** The files that the job made, the models for llama.cpp and Ollama first, each with the proof that
 * it computes what the trained model computes. */
export function Files({ job, parity = {} }: { job: JobDetail; parity?: Record<string, Parity> }) {
  const made = (job.stages ?? []).some((s) => s.artifacts?.length);
  const { data } = useQuery({ ...jobFiles(job.id!), enabled: made });
  if (!data?.length) return null;
  const models = data.filter((f) => f.name.endsWith(".gguf"));
  const rest = data.filter((f) => !models.includes(f));
  const proof = parity[models[0]?.name ?? ""];
  const name = (f: JobFile) => f.name.replace(`${job.id}_`, "");
  const others = (
    <table className="files">
      <tbody>
        {rest.map((f) => (
          <tr key={f.key}>
            <td>
              <Download job={job.id!} file={f}>{name(f)}</Download>
            </td>
            <td className="number">{bytes(f.size)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
  return (
    <section className="section">
      <h2>{models.length > 0 ? "Tuned model" : "Files"}</h2>
      {models.length > 0 && (
        <table className="files">
          <thead>
            <tr>
              <th>Download</th>
              <th className="number">Size</th>
              {proof && <th className="number">Agrees</th>}
            </tr>
          </thead>
          <tbody>
            {models.map((f) => (
              <tr key={f.key}>
                <td>
                  <Download job={job.id!} file={f}>{name(f)}</Download>
                </td>
                <td className="number">{bytes(f.size)}</td>
                {proof && <td className="number">{share(parity[f.name])}</td>}
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {models.some((f) => f.name.includes("Q4_K_M")) && <p className="second small after">Q4_K_M is the usual choice for llama.cpp and Ollama: small and nearly as accurate as F16.</p>}
      {proof && (
        <p className="second small after">
          Agrees: how often the file and the trained model choose the same next token, at {count(proof.positions)} positions in {count(proof.prompts)} samples.
        </p>
      )}
      {models.length === 0 && rest.length < 8 ? (
        others
      ) : (
        <details>
          <summary>{models.length > 0 ? `All other files, ${count(rest.length)}` : `${count(rest.length)} files`}</summary>
          {others}
        </details>
      )}
    </section>
  );
}

function Download({ job, file, children }: { job: string; file: JobFile; children: string }) {
  return (
    <a href={fileLink(job, file)} download={file.name.split("/").at(-1)} title={`SHA-256 ${file.sha256}`}>
      {children}
    </a>
  );
}

const share = (p?: Parity) => (p?.same_top === undefined ? "–" : `${(100 * p.same_top).toFixed(p.same_top === 1 ? 0 : 1)} %`);
