using Google.Protobuf;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Tests.Pooling;
using static Quorate.Http.Tests.Calls;

namespace Quorate.Http.Tests;

/// <summary>The heap has no room to parse a large request.</summary>
[AuditsArrayPool]
public sealed class UnparsedRequestTests : CallTestBase
{
    [Fact]
    public async Task A_unary_call_is_refused_and_the_next_one_succeeds()
    {
        await BeginAsync(only:
            new ProtobufUnaryMethod<PutRequest, PutRequest>(Put, ParseIfEmpty, (put, _) => Task.FromResult(put), Service));

        Assert.Contains(Refused, await SendLargeRequestAsync(Put));
        await PutAsync(3);
    }

    [Fact]
    public async Task A_stream_ends_with_the_same_refusal()
    {
        await BeginAsync(only: new StreamingGrpcMethod<PutRequest, PutRequest>(Echo, ParseIfEmpty,
            (requests, _, call) => requests.MoveNext(call.CancellationToken), _ => 0, (_, _) => { }, Service));

        Assert.Contains(Refused, await SendLargeRequestAsync(Echo));
    }

    private static PutRequest ParseIfEmpty(ReadOnlySpan<byte> message) =>
        message.IsEmpty ? new PutRequest() : throw new InsufficientMemoryException();

    private async Task<string> SendLargeRequestAsync(string path)
    {
        await OpenAsync(1, path);
        await SendBodyAsync(1, Message(new PutRequest { Value = ByteString.CopyFrom(new byte[100_000]) }));
        return await TrailersAsync(1);
    }
}
