// The name of a service, as a link to its screen.

import { Link } from "@tanstack/react-router";
import { Name } from "./parts.tsx";

export function ServiceLink({ name }: { readonly name: string }) {
  return (
    <Link to="/services/$service" params={{ service: name }}>
      <Name text={name} />
    </Link>
  );
}
