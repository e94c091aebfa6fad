using Google.Protobuf;

namespace Quorate.Server.Api.Tenants;

/// <summary>The share of a limit that is reserved for a request from its admission until it has been applied.</summary>
/// <param name="Cost">How much of the limit the request needs at most.</param>
/// <param name="Keys">The keys that it may put; null unless the limit counts keys.</param>
internal readonly record struct LimitReservation(ActiveLimit Limit, long Cost, List<ByteString>? Keys = null);
