import type { TestCluster } from '../../../support/snapshots.ts';

const JSON_TYPE = 'application/json';
const FORMS = [
  JSON_TYPE,
  `application/vnd.kubernetes.protobuf,${JSON_TYPE}`,
  `${JSON_TYPE};as=Table;v=v1;g=meta.k8s.io`,
];

/** The errors of listing collections in JSON, in protobuf and as Tables. */
export async function unreadable({ tenant }: TestCluster, collections: string[]): Promise<string[]> {
  const errors: string[] = [];
  for (const path of collections)
    for (const accept of FORMS) {
      const response = await tenant.api(new Request(`https://test${path}`, { headers: { accept } }));
      const body = await response.text();
      if (!response.ok) errors.push(`${path} as ${accept}: ${body}`);
    }
  return errors;
}
