using Google.Protobuf;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using static Quorate.Http.Tests.Calls;

namespace Quorate.Http.Tests;

public sealed class UnparsedRequestTests : CallTestBase
{
    [Fact]
    public async Task A_large_request_that_the_heap_has_no_room_to_parse_is_refused()
    {
        await BeginAsync(only: new ProtobufUnaryMethod<PutRequest, PutRequest>(Put,
            bytes => bytes.IsEmpty ? new PutRequest() : throw new InsufficientMemoryException(),
            (request, _) => Task.FromResult(request), Service));
        byte[] large = Message(new PutRequest { Value = ByteString.CopyFrom(new byte[100_000]) });

        await OpenAsync(1, Put);
        await SendBodyAsync(1, large);

        Assert.Contains(Refused, await TrailersAsync(1));
        await PutAsync(3);
    }
}
