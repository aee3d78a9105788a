/** What the tests of the release in go.mod must give. */

const OWN_HOST = 'it sends a Host of its own, and the edge serves only generated names';

/** The core tests that cannot pass. */
export const LEFT_OUT: Readonly<Record<string, string>> = {
  HTTPRouteHTTPSListener: `${OWN_HOST}, never with the listener's certificate`,
  HTTPRouteHostnameIntersection: OWN_HOST,
  HTTPRouteListenerHostnameMatching: OWN_HOST,
  HTTPRouteMatchingAcrossRoutes: OWN_HOST,
};

/** The other core tests of the profile GATEWAY-HTTP. */
const CORE = [
  'GatewayClassObservedGenerationBump',
  'GatewayInvalidParametersRef',
  'GatewayInvalidRouteKind',
  'GatewayInvalidTLSConfiguration',
  'GatewayListenerUnsupportedProtocol',
  'GatewayModifyListeners',
  'GatewayObservedGenerationBump',
  'GatewaySecretInvalidReferenceGrant',
  'GatewaySecretMissingReferenceGrant',
  'GatewaySecretReferenceGrantAllInNamespace',
  'GatewaySecretReferenceGrantSpecific',
  'GatewayWithAttachedRoutes',
  'HTTPRouteCrossNamespace',
  'HTTPRouteExactPathMatching',
  'HTTPRouteHeaderMatching',
  'HTTPRouteInvalidBackendRefUnknownKind',
  'HTTPRouteInvalidCrossNamespaceBackendRef',
  'HTTPRouteInvalidCrossNamespaceParentRef',
  'HTTPRouteInvalidNonExistentBackendRef',
  'HTTPRouteInvalidParentRefNotMatchingSectionName',
  'HTTPRouteInvalidReferenceGrant',
  'HTTPRouteMatching',
  'HTTPRouteMultipleGateways',
  'HTTPRouteNoBackendRefs',
  'HTTPRouteObservedGenerationBump',
  'HTTPRoutePartiallyInvalidViaInvalidReferenceGrant',
  'HTTPRoutePathMatchOrder',
  'HTTPRouteRedirectHostAndStatus',
  'HTTPRouteReferenceGrant',
  'HTTPRouteRequestHeaderModifier',
  'HTTPRouteServiceTypes',
  'HTTPRouteSimpleSameNamespace',
  'HTTPRouteWeight',
];

/** The tests of the extended features that the class advertises. */
const EXTENDED = [
  'GatewayOptionalAddressValue',
  'HTTPRoute303Redirect',
  'HTTPRoute307Redirect',
  'HTTPRoute308Redirect',
  'HTTPRouteBackendProtocolWebSocket',
  'HTTPRouteBackendRequestHeaderModifier',
  'HTTPRouteCORS',
  'HTTPRouteInvalidParentRefNotMatchingListenerPort',
  'HTTPRouteMethodMatching',
  'HTTPRouteNamedRule',
  'HTTPRouteQueryParamMatching',
  'HTTPRouteRedirectPath',
  'HTTPRouteRequestHeaderModifierBackendWeights',
  'HTTPRouteResponseHeaderModifier',
  'HTTPRouteRewritePath',
  'HTTPRouteTimeoutBackendRequest',
  'HTTPRouteTimeoutRequest',
];

/** The checks of conformance_test.go itself. */
const OWN = ['EachFeatureIsTested', 'OnlyCoreTestsAreLeftOut'];

export const EXPECTED: readonly string[] = [...CORE, ...EXTENDED, ...OWN];
