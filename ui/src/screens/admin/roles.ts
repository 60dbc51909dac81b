import type { Token } from "../../api/types.ts";

interface Role {
  role: Token["role"];
  title: string;
  may: string;
  person?: boolean;
}

/** What each role is for, the most powerful first. */
export const roles: Role[] = [
  { role: "admin", title: "Admins", may: "can do everything, also with other people's jobs, tokens and servers", person: true },
  { role: "user", title: "Users", may: "can upload data, start jobs and try models, and change only what they created", person: true },
  { role: "viewer", title: "Viewers", may: "can see jobs and their reports, but no data and no model files", person: true },
  { role: "metrics", title: "Monitoring", may: "reads the metrics, for Prometheus" },
  { role: "node", title: "Nodes", may: "join with these tokens, and stay when a token ends" },
  { role: "server", title: "Servers", may: "join with these tokens, and stay when a token ends" },
];
