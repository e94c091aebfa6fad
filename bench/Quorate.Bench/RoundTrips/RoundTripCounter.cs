using System.Diagnostics;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Grpc.Net.Client;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Quorate.Protocol.Locks;

namespace Quorate.Bench.RoundTrips;

/// <summary>Calls one endpoint, and keeps the lowest number of round trips until each call's first response.</summary>
internal sealed class RoundTripCounter(string url, TimeSpan roundTrip) : IDisposable
{
    private static readonly Marshaller<byte[]> s_bytes = Marshallers.Create(bytes => bytes, bytes => bytes);

    private static readonly Dictionary<string, MethodDescriptor> s_methods =
        ((IEnumerable<MessageDescriptor>)[PutRequest.Descriptor, LockRequest.Descriptor, CampaignRequest.Descriptor])
        .SelectMany(message => message.File.Services).SelectMany(service => service.Methods).ToDictionary(method => method.Name);

    private readonly GrpcChannel _channel =
        GrpcChannel.ForAddress(url, new GrpcChannelOptions { HttpHandler = new SocketsHttpHandler { UseProxy = false } });

    public string? Token { get; set; }

    public OrderedDictionary<(string Call, bool HasLogin), (bool IsRefused, int RoundTrips)> Counts { get; } = [];

    public IEnumerable<string> UncalledMethods => s_methods.Keys.Except(Counts.Keys.Select(key => key.Call.Split(',')[0]));

    /// <summary>Returns the first response; an empty one if the call is refused.</summary>
    /// <param name="name">The name of a method. A comma and a description of the case may follow.</param>
    public async Task<IMessage> CallAsync(string name, IMessage request)
    {
        MethodDescriptor method = s_methods[name.Split(',')[0]];
        long start = Stopwatch.GetTimestamp();
        byte[]? response = await AskAsync(method, request);
        (bool, int) count = (response is null, (int)(Stopwatch.GetElapsedTime(start) / roundTrip));
        if (!Counts.TryGetValue((name, Token is not null), out (bool, int) best) || count.CompareTo(best) < 0)
        {
            Counts[(name, Token is not null)] = count;
        }

        return method.OutputType.Parser.ParseFrom(response ?? []);
    }

    public void Dispose() => _channel.Dispose();

    private async Task<byte[]?> AskAsync(MethodDescriptor method, IMessage request)
    {
        using AsyncDuplexStreamingCall<byte[], byte[]> call = _channel.CreateCallInvoker().AsyncDuplexStreamingCall(
            new Method<byte[], byte[]>(MethodType.DuplexStreaming, method.Service.FullName, method.Name, s_bytes, s_bytes),
            host: null, new CallOptions(Token is null ? [] : [new("token", Token)], DateTime.UtcNow + (20 * roundTrip)));
        try
        {
            await call.RequestStream.WriteAsync(request.ToByteArray());
            if (!method.IsClientStreaming)
            {
                await call.RequestStream.CompleteAsync();
            }

            return await call.ResponseStream.MoveNext() ? call.ResponseStream.Current : null;
        }
        catch (RpcException)
        {
            return null;
        }
    }
}
