using System.Diagnostics;
using Grpc.Core;
using Quorate.Client.Connections;

namespace Quorate.Proxy.Api;

/// <summary>Lets a call wait while the proxy reaches no member, as its client would without the proxy.</summary>
internal static class MemberWait
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(250);

    /// <summary>Repeats a call until it reaches a member, or the client's deadline or cancellation ends it.</summary>
    /// <param name="patience">After this time, the call fails instead; null for no limit.</param>
    public static async Task<T> RunAsync<T>(Func<Task<T>> call, CancellationToken cancellation, TimeSpan? patience = null)
    {
        long start = Stopwatch.GetTimestamp();
        while (true)
        {
            try
            {
                return await call().ConfigureAwait(false);
            }
            catch (Exception error) when (FoundNoMember(error) && !(Stopwatch.GetElapsedTime(start) >= patience))
            {
                await Task.Delay(s_pause, cancellation).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Whether no member has received a call, so that even a write can be repeated, and waiting may help.</summary>
    private static bool FoundNoMember(Exception error) => error switch
    {
        RpcException call => CallFailure.FoundNoConnection(call) && CallFailure.Explain(call, isRead: true).IsTransient,
        EtcdException { Code: StatusCode.Unavailable, InnerException: RpcException call } => FoundNoMember(call),
        _ => false,
    };
}
