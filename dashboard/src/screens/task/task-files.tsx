// The files in a task's result, as downloads. A link cannot send the page's key, so the client fetches a file
// and hands it to the browser when it is whole.

import { useMutation, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { fileOf, type FileRef } from "../../../../src/protocol/data/values.ts";
import { jobLimits } from "../../../../src/protocol/limits/jobs.ts";
import { count, plural, sizeText } from "../../../../src/text/format.ts";
import { client } from "../../api/client.ts";
import { downloadName, percent } from "../../ui/format.ts";
import { Card, messageOf, Name, LoadError } from "../../ui/parts.tsx";
import { Prose } from "../../ui/prose.tsx";

const firstFiles = 50;
/** The browser must have begun to save a file before its address is revoked. */
const handOverMs = 60_000;

export function TaskFiles({ result }: { readonly result: unknown }) {
  const [shownMax, setShownMax] = useState(firstFiles);
  // The view has only a reference to a large result.
  const reference = isFields(result) && isFields(result.stored) ? result.stored : undefined;
  const stored =
    reference && !reference.$skein
      ? fileOf({ $skein: "File", name: "result", ...reference })
      : undefined;
  const isJson = stored?.encoding === "json";
  const isTooLarge = isJson && stored.size > jobLimits.searchedResultBytesMax;
  const inner = useQuery({
    queryKey: ["files", stored?.hash],
    enabled: isJson && !isTooLarge,
    queryFn: async ({ signal }) => {
      const bytes = await client.payload(stored?.hash ?? "", { signal });
      return filesOf(JSON.parse(new TextDecoder().decode(bytes)));
    },
    staleTime: Infinity,
  });
  const found = stored ? [...(inner.data ?? []), stored] : filesOf(result);
  const files = [...new Map(found.map((file) => [file.hash + file.name, file]))];
  if (files.length === 0) return null;
  return (
    <Card title="Files" note={plural(files.length, "file")} wide>
      <ul className="files">
        {files.slice(0, shownMax).map(([key, file]) => (
          <Download key={key} file={file} />
        ))}
      </ul>
      {files.length > shownMax ? (
        <p>
          <button type="button" onClick={() => setShownMax(Infinity)}>
            Show all {count(files.length)}
          </button>
        </p>
      ) : null}
      {inner.error ? <LoadError error={inner.error} what="The files in the result" /> : null}
      {isTooLarge ? (
        <p className="note">
          The result is too large to list the files in it. <code>skein data get</code> saves them.
        </p>
      ) : null}
    </Card>
  );
}

function isFields(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}

/** Unlike `filesIn`, this keeps files that have the same bytes under different names. */
function filesOf(value: unknown): FileRef[] {
  if (!isFields(value)) return [];
  const file = fileOf(value);
  return file ? [file] : Object.values(value).flatMap(filesOf);
}

export function Download({ file }: { readonly file: FileRef }) {
  const ending = file.encoding === "bytes" ? "" : `.${file.encoding}`;
  const name = file.name.endsWith(ending) ? file.name : file.name + ending;
  const [received, setReceived] = useState(0);
  const { mutate, isPending, error } = useMutation({
    mutationFn: () => save(file.hash, name, setReceived),
    onSettled: () => setReceived(0),
  });
  return (
    <li className="row">
      <button
        type="button"
        className="plain"
        aria-label={`Download ${name}`}
        onClick={() => isPending || mutate()}
      >
        <Name text={name} />
      </button>
      <span className="dim">
        {isPending ? `${percent(received / Math.max(1, file.size))} of ` : ""}
        {sizeText(file.size)}
      </span>
      {error ? (
        <span className="tone-bad" role="alert">
          The file was not saved. <Prose text={messageOf(error)} />{" "}
          {"hint" in error ? null : "Try again."}
        </span>
      ) : null}
    </li>
  );
}

async function save(hash: string, name: string, onBytes: (bytes: number) => void): Promise<void> {
  // A browser can move blobs to its disk, but not arrays.
  const parts: Blob[] = [];
  let bytes = 0;
  for await (const piece of client.payloadStream(hash)) {
    parts.push(new Blob([piece.slice()]));
    onBytes((bytes += piece.length));
  }
  // The address has the page's origin. With this type, a browser never renders what is behind it.
  const href = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href, download: downloadName(name) }).click();
  setTimeout(() => URL.revokeObjectURL(href), handOverMs);
}
