import { expect, test } from 'vitest';
import { builtinPaths } from '../../../../src/apiserver/discovery/openapi/builtin.ts';
import { requestInfo } from '../../../../src/apiserver/request/info.ts';
import { routedHandler } from '../../../../src/apiserver/routes/resource-routes.ts';
import { RELEASES } from '../../../../src/machinery/api/releases.ts';
import { knownApis, type Resource } from '../../../../src/machinery/api/resource.ts';
import { StatusError } from '../../../../src/machinery/status/status.ts';

const METHODS = ['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS'];

function pathsNear(resource: Resource, root: string) {
  const subresources = new Set([...resource.subresources.keys(), 'status']);
  const tails = ['', '/{name}', ...[...subresources].flatMap((name) => [`/{name}/${name}`, `/{name}/${name}/{path}`])];
  return ['', '/watch', '/proxy'].flatMap((prefix) =>
    ['', '/namespaces/{namespace}'].flatMap((scope) =>
      tails.map((tail) => `/${root}${prefix}${scope}/${resource.resource}${tail}`),
    ),
  );
}

function statusOf(resource: Resource, method: string, path: string) {
  try {
    routedHandler(resource, method, requestInfo(method, path.replace(/\{\w+\}/g, 'x'), new URLSearchParams()));
    return 200;
  } catch (error) {
    if (!(error instanceof StatusError)) throw error;
    return error.status.code;
  }
}

test.each(RELEASES)("the routes of %s are exactly those of kube-apiserver's OpenAPI documents", (release) => {
  const differences = [];
  let served = 0;
  for (const [groupVersion, resources] of knownApis(release)) {
    const root = groupVersion === 'v1' ? 'api/v1' : `apis/${groupVersion}`;
    const documented = builtinPaths(release).get(root)!;
    for (const resource of resources.values())
      for (const path of pathsNear(resource, root)) {
        const item = documented[path];
        for (const method of METHODS) {
          const expected = item === undefined ? 404 : method.toLowerCase() in item ? 200 : 405;
          const status = statusOf(resource, method, path);
          if (status !== expected) differences.push(`${method} ${path}: ${status}, not ${expected}`);
          if (status === 200) served++;
        }
      }
  }
  expect(differences).toEqual([]);
  expect(served).toBeGreaterThan(800);
});
