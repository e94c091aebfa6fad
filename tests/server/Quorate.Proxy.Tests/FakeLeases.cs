using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Proxy.Tests;

/// <summary>Renews every lease for seven seconds.</summary>
/// <param name="firstError">Ends the stream that sends the first renewal.</param>
internal sealed class FakeLeases(RpcException? firstError = null) : Lease.LeaseBase
{
    public override async Task LeaseKeepAlive(IAsyncStreamReader<LeaseKeepAliveRequest> requestStream,
        IServerStreamWriter<LeaseKeepAliveResponse> responseStream, ServerCallContext context)
    {
        while (await requestStream.MoveNext())
        {
            if (Interlocked.Exchange(ref firstError, null) is { } error)
            {
                throw error;
            }

            await responseStream.WriteAsync(new LeaseKeepAliveResponse { ID = requestStream.Current.ID, TTL = 7 });
        }
    }
}
