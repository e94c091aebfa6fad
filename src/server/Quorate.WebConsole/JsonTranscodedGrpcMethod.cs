using System.Buffers;
using System.Text.Json;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Json;

namespace Quorate.WebConsole;

/// <summary>
/// A gRPC method that the pages call by its path in the JSON gateway. Its messages are converted directly between JSON and
/// protobuf's wire format, without message objects.
/// </summary>
internal sealed class JsonTranscodedGrpcMethod(MethodDescriptor descriptor)
{
    private static readonly Marshaller<byte[]> s_bytes = new(bytes => bytes, bytes => bytes);

    private static readonly Dictionary<string, JsonTranscodedGrpcMethod> s_byPath =
        RpcMethod.Files.SelectMany(file => file.Services)
        .SelectMany(service => service.Methods).Select(method => new JsonTranscodedGrpcMethod(method))
        .SelectMany(method => RpcMethod.All[method.Grpc.FullName].Paths, (method, path) => (path, method))
        .ToDictionary();

    public Method<byte[], byte[]> Grpc { get; } = new(descriptor switch
    {
        { IsClientStreaming: true } => MethodType.DuplexStreaming,
        { IsServerStreaming: true } => MethodType.ServerStreaming,
        _ => MethodType.Unary,
    }, descriptor.Service.FullName, descriptor.Name, s_bytes, s_bytes);

    /// <summary>Whether the method is known to change nothing, whatever its request.</summary>
    public bool IsRead => RpcMethod.All[Grpc.FullName].Effect is RpcEffect.Read or RpcEffect.Copy;

    /// <exception cref="EtcdException">There is no such method, or it may write although the console is read-only.</exception>
    public static JsonTranscodedGrpcMethod Find(string path, bool isReadOnly)
    {
        JsonTranscodedGrpcMethod method = s_byPath.GetValueOrDefault(path) ?? throw ConsoleErrors.NotFound();
        return isReadOnly && !method.IsRead ? throw ConsoleErrors.ReadOnly() : method;
    }

    public byte[] ToRequest(ReadOnlySpan<byte> json) => JsonToWire.Convert(json, descriptor.InputType);

    /// <summary>
    /// Converts an encoded response to JSON. For a stream, it is wrapped in <c>{"result":...}</c> and followed by a line feed, as
    /// in the JSON gateway.
    /// </summary>
    public ReadOnlyMemory<byte> ToJson(byte[] response)
    {
        var json = new ArrayBufferWriter<byte>();
        json.Write(descriptor.IsServerStreaming ? "{\"result\":"u8 : default);
        using (var writer = new Utf8JsonWriter(json))
        {
            WireToJson.Write(writer, response, descriptor.OutputType);
        }

        json.Write(descriptor.IsServerStreaming ? "}\n"u8 : default);
        return json.WrittenMemory;
    }
}
