// Replaces the page of a job that does not exist. What the page has loaded earlier would look alive.

import { Link } from "@tanstack/react-router";
import { shortId } from "../../../src/text/format.ts";
import { Empty } from "./parts.tsx";

export function GoneJob({ id }: { readonly id: string }) {
  return (
    <div className="page" role="alert">
      <h1>This job is gone</h1>
      <Empty why={`Job ${shortId(id)} was deleted, or is no longer retained.`}>
        <Link to="/jobs">All jobs</Link>
      </Empty>
    </div>
  );
}
