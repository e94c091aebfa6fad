using System.Buffers.Binary;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Quorate.Client;
using Quorate.Diagnostics.Supervision;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Server.Browser;

namespace Quorate.Server.Tests.Api;

public sealed class ConsoleClientFactoryTests
{
    [Theory]
    [InlineData(2 << 20, StatusCode.ResourceExhausted)]
    [InlineData(6 << 20, StatusCode.OK)]
    public async Task The_console_reads_a_response_of_5_MiB_only_if_one_key_can_be_that_large(int maxMessage, StatusCode code)
    {
        var response = new RangeResponse { Header = new() };
        response.Kvs.Add(new KeyValue { Value = ByteString.CopyFrom(new byte[5 << 20]) });
        byte[] frame = [.. new byte[5], .. response.ToByteArray()];
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(1), frame.Length - 5);
        var clients = new ConsoleClientFactory(maxMessage, Supervisor.Default);
        await using EtcdClient client = clients.Create(new DefaultHttpContext(), "", async http =>
        {
            http.Response.Headers["grpc-status"] = "0";
            await http.Response.Body.WriteAsync(frame, http.RequestAborted);
        });

        Exception? error = await Xunit.Record.ExceptionAsync(() => client.GetAsync("key"));

        Assert.Equal(code, error is null ? StatusCode.OK : Assert.IsAssignableFrom<EtcdException>(error).Code);
    }
}
