import { existsSync, readFileSync } from 'node:fs';
import { writePrivately } from '../../../../src/local/files/files.ts';
import { type ObjectAddress, objectKey, type Party, type PlacedObject } from '../model.ts';
import { JURISDICTION_REGIONS } from './regions.ts';

/** Objects of one region share an isolate. A fourth region shares the first one. */
export const OBJECT_ISOLATES = ['objects-0', 'objects-1', 'objects-2'];

/**
 * Where each object lives. It is created at its location hint, or else beside its first caller, within its
 * jurisdiction, and never moves. https://developers.cloudflare.com/durable-objects/reference/data-location/
 */
export class Directory {
  readonly objects: PlacedObject[];
  readonly #file: string;

  constructor(file: string) {
    this.#file = file;
    this.objects = existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : [];
  }

  place(address: ObjectAddress, caller: Party): PlacedObject {
    return this.objects.find((object) => objectKey(object) === objectKey(address)) ?? this.#create(address, caller);
  }

  named(name: string): PlacedObject {
    const object = this.objects.find((each) => each.name === name);
    if (object !== undefined) return object;
    throw new Error(`No object is named ${name}. Objects: ${this.objects.map((each) => each.name).join(', ')}.`);
  }

  #create(address: ObjectAddress, caller: Party): PlacedObject {
    const wanted = address.hint ?? caller.region;
    const allowed = address.jurisdiction === undefined ? [wanted] : JURISDICTION_REGIONS[address.jurisdiction]!;
    const region = allowed.includes(wanted) ? wanted : allowed[0]!;
    const regions = [...new Set([...this.objects.map((object) => object.region), region])];
    const isolate = OBJECT_ISOLATES[regions.indexOf(region) % OBJECT_ISOLATES.length]!;
    const object = { ...address, region, isolate, createdBy: caller.name };
    this.objects.push(object);
    writePrivately(this.#file, JSON.stringify(this.objects, null, 2));
    return object;
  }
}
