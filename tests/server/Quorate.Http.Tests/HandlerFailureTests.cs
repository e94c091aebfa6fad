using System.Text;
using Quorate.Diagnostics.Supervision;
using Quorate.Fairness;
using Quorate.Http.Http2;
using Quorate.Tests.Pooling;

namespace Quorate.Http.Tests;

[AuditsArrayPool]
public sealed class HandlerFailureTests : CallTestBase
{
    [Theory]
    [InlineData("/bug", "a bug")]
    [InlineData("/lost", null)]
    public async Task The_exception_of_a_handler_is_reported_unless_it_means_a_lost_connection(string path, string? expected)
    {
        object? reported = null;
        var supervisor = new Supervisor((_, _, fields) => reported = fields.Single(each => each.Key == "error").Value,
            TimeProvider.System);
        Accounts = new Accounts { Supervisor = supervisor };
        await BeginAsync();

        await SendAsync(FrameType.Headers, FrameFlags.EndHeaders | FrameFlags.EndStream, 1,
            [0x82, 0x86, 0x04, (byte)path.Length, .. Encoding.ASCII.GetBytes(path)]);

        Assert.Equal((byte)Http2Error.Internal, (await NextAsync(FrameType.Reset)).Payload[^1]);
        Assert.Equal(expected, reported);
    }

    [Fact]
    public async Task A_path_without_a_leading_slash_gets_a_response()
    {
        await BeginAsync();
        await SendAsync(FrameType.Headers, FrameFlags.EndHeaders | FrameFlags.EndStream, 1, [0x82, 0x86, 0x04, 1, (byte)'*']);
        Assert.Equal("hello"u8.ToArray(), (await NextAsync(FrameType.Data)).Payload);
    }
}
