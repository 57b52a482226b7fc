// A worker's name, which links to its screen unless the page is mounted and has none.

import { Link } from "@tanstack/react-router";
import { isMounted } from "../api/mount.ts";
import { Name } from "./parts.tsx";

export function WorkerLink(props: { readonly worker: string; readonly className?: string }) {
  const { worker, className } = props;
  const name = <Name text={worker} />;
  if (isMounted) return <span className={className}>{name}</span>;
  return (
    <Link className={className} to="/workers/$worker" params={{ worker }}>
      {name}
    </Link>
  );
}
