using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Client.Watching;

/// <summary>One opening of a watch's channel. The last three values are those of <see cref="WatchSubscription"/>.</summary>
/// <param name="Next">Returns the first revision that the reader has not received. Any thread may call it.</param>
/// <param name="Call">Starts the gRPC call, in the client's namespace.</param>
internal sealed record WatchAttempt(WatchEndpointAndToken Route, WatchCreateRequest Wanted, Func<long> Next,
    Func<CallInvoker, AsyncDuplexStreamingCall<WatchRequest, WatchResponse>> Call, int Failures, bool IsWaiting,
    bool WasDisplaced);
