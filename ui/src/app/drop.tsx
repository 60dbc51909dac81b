import { useEffect, useState } from "react";
import { upload, useUpload } from "../api/upload.ts";
import { bytes, roughly } from "../parts/format.ts";
import { Trouble } from "../parts/trouble.tsx";
import { chosenWorkspace } from "../parts/workspace.ts";
import { queries } from "./queries.ts";
import { navigate } from "./router.tsx";

let report: (error: unknown) => void = () => {};

/** Uploads a file and shows what is in it. */
export async function addData(file: File) {
  report(undefined);
  try {
    const dataset = await upload(file, chosenWorkspace());
    await queries.invalidateQueries({ queryKey: ["datasets"] });
    navigate(`/data/${dataset.id}`);
  } catch (e) {
    if (!(e instanceof DOMException)) report(e);
  }
}

/** Takes files that are dropped anywhere on the page, and shows how the upload goes. */
export function Drop() {
  const [over, setOver] = useState(false);
  const [error, setError] = useState<unknown>();
  const now = useUpload();

  useEffect(() => {
    report = setError;
    let depth = 0; // each element on the way reports enter and leave
    const files = (e: DragEvent) => e.dataTransfer?.types.includes("Files");
    const enter = (e: DragEvent) => files(e) && setOver(++depth > 0);
    const leave = (e: DragEvent) => files(e) && setOver(--depth > 0);
    const hover = (e: DragEvent) => files(e) && e.preventDefault();
    const drop = (e: DragEvent) => {
      if (!files(e)) return;
      e.preventDefault();
      depth = 0;
      setOver(false);
      const dropped = [...e.dataTransfer!.files];
      if (dropped.length > 1) setError(new Error("Drop one file at a time: a job learns from one file."));
      else if (dropped[0]) void addData(dropped[0]);
    };
    const all = { dragenter: enter, dragleave: leave, dragover: hover, drop } as const;
    for (const [name, listener] of Object.entries(all)) window.addEventListener(name as "drop", listener);
    return () => {
      for (const [name, listener] of Object.entries(all)) window.removeEventListener(name as "drop", listener);
    };
  }, []);

  return (
    <>
      {over && <div className="drop">Drop the file to add it to your data</div>}
      {now && (
        <div className="notice" role="status">
          <div className="row">
            <span>
              {now.sent < now.size ? `Uploading ${now.name}: ${bytes(now.sent)} of ${bytes(now.size)}${left(now)}` : `Storing ${now.name}…`}
            </span>
            <progress max={now.size} value={now.sent} aria-label="Upload" />
            <button className="link" onClick={now.cancel}>
              Cancel
            </button>
          </div>
        </div>
      )}
      {error !== undefined && (
        <div className="notice">
          <div className="row">
            <Trouble error={error} />
            <button className="link" onClick={() => setError(undefined)}>
              Close
            </button>
          </div>
        </div>
      )}
    </>
  );
}

function left({ started, sent, size }: { started: number; sent: number; size: number }): string {
  const passed = (Date.now() - started) / 1000;
  return passed > 3 && sent > 0 ? `, ${roughly((passed * (size - sent)) / sent)} left` : "";
}
