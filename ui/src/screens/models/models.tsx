import { useQuery } from "@tanstack/react-query";
import { models } from "../../api/calls.ts";
import type { Model } from "../../api/types.ts";
import { Link } from "../../app/router.tsx";
import { bytes, short } from "../../parts/format.ts";
import { useTitle } from "../../parts/title.ts";
import { Pending } from "../../parts/trouble.tsx";
import { AddModel } from "./add-model.tsx";
import { Tuned } from "./tuned.tsx";
import "./models.css";

/** What a job can start from: base models, and models that earlier jobs have tuned. */
export function Models() {
  useTitle("Models");
  const { data, error, refetch } = useQuery(models);
  if (!data) return <Pending title="The models cannot be shown" error={error} again={() => void refetch()} />;
  const bases = data.filter((m) => m.kind !== "tuned");
  return (
    <div className="models">
      <div className="heading">
        <h1>Models</h1>
      </div>
      {bases.length > 0 ? <Bases list={bases} /> : <p>There is no base model yet. Add one, and jobs can start from it.</p>}
      <AddModel open={bases.length === 0} />
      <Tuned />
    </div>
  );
}

function Bases({ list }: { list: Model[] }) {
  return (
    <table>
      <thead>
        <tr>
          <th>Base model</th>
          <th className="number">Parameters</th>
          <th className="number size">Size</th>
          <th className="more-facts">License</th>
          <th className="more-facts">From</th>
          <th>
            <span className="hidden">Actions</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {list.map((m) => (
          <tr key={m.name}>
            <td>
              <span className="strong">{m.name}</span>
              {m.notes && <p className="second">{m.notes}</p>}
              <p className="narrow second">
                {size(m)}, {m.license || "no license stated"}
              </p>
            </td>
            <td className="number">{m.parameters ? short(m.parameters) : "–"}</td>
            <td className="number size">{size(m)}</td>
            <td className="more-facts">{m.license || <span className="waiting">not stated</span>}</td>
            <td className="more-facts second" title={m.source}>
              {origin(m)}
            </td>
            <td className="actions">
              <Link href={`/new?model=${encodeURIComponent(m.name)}`}>Start a job</Link> <Link href={`/?model=${encodeURIComponent(m.name)}`}>See its jobs</Link>
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

const size = (m: Model) => bytes(m.files.reduce((sum, f) => sum + f.size, 0));

/** Where the files came from. The revision is in the title. */
function origin(m: Model): string {
  if (m.bundled) return "Included with Tunemesh";
  if (!m.source) return "Imported from disk";
  const [, kind, name] = m.source.match(/^(\w+):([^@]*)/) ?? [];
  return name ? `${places[kind!] ?? kind}: ${name}` : m.source;
}

const places: Record<string, string> = { hf: "Hugging Face", ollama: "Ollama", s3: "Bucket" };
