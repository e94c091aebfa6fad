using Google.Protobuf;

namespace Quorate.Server.Api.Tenants;

/// <summary>
/// The share of a limit that is reserved for a request from before it is proposed until it has been applied or refused, or can be
/// assumed lost.
/// </summary>
/// <param name="Cost">How much of the limit the request needs at most, in the limit's unit, such as bytes or keys.</param>
/// <param name="Keys">The keys under the limit's prefix that the request may put; null unless the limit counts keys.</param>
internal readonly record struct LimitReservation(ActiveLimit Limit, long Cost, List<ByteString>? Keys = null);
