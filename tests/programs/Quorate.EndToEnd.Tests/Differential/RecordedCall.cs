using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>
/// A unary gRPC request and its response, stored as one line of a file. README.md in this folder describes the format.
/// </summary>
/// <param name="Method">The gRPC path, such as "/etcdserverpb.KV/Put".</param>
/// <param name="User">The user who sent the request, or null for none.</param>
/// <param name="Answer">The comparable part of the response, or "error" followed by the code and message.</param>
internal sealed record RecordedCall(string Method, string? User, IMessage Request, string Answer)
{
    private static readonly Dictionary<string, MethodDescriptor> s_methods = RpcReflection.Descriptor.Services
        .SelectMany(service => service.Methods).ToDictionary(method => $"/{method.Service.FullName}/{method.Name}");

    private static readonly JsonSerializerOptions s_options = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>
    /// Whether calls of a gRPC method are recorded. Methods whose responses depend on time or database size are left out, because
    /// those responses cannot be compared.
    /// </summary>
    public static bool IsComparable(string method) => s_methods.ContainsKey(method)
        && method.Split('/')[^1] is not ("Status" or "Defragment" or "LeaseTimeToLive");

    public static MessageParser AnswerParser(string method) => s_methods[method].OutputType.Parser;

    public static string Text(IMessage answer)
    {
        switch (answer)
        {
            case AuthenticateResponse login:
                login.Token = "";
                break;
            case AlarmResponse alarms:
                Sort(alarms.Alarms, alarm => alarm.ToString());
                break;
            case LeaseLeasesResponse leases:
                Sort(leases.Leases, lease => lease.ID);
                break;
            case HashKVResponse hash:
                // etcd 3.5 does not return this field.
                hash.HashRevision = 0;
                break;
        }

        return Answers.Text(answer);
    }

    public string ToLine() => new JsonObject
    {
        ["method"] = Method,
        ["user"] = User,
        ["request"] = JsonNode.Parse(JsonFormatter.Default.Format(Request)),
        ["answer"] = Answer,
    }.ToJsonString(s_options);

    public static RecordedCall Parse(string line)
    {
        using JsonDocument document = JsonDocument.Parse(line);
        JsonElement call = document.RootElement;
        string method = call.GetProperty("method").GetString()!;
        return new RecordedCall(method, call.GetProperty("user").GetString(),
            JsonParser.Default.Parse(call.GetProperty("request").GetRawText(), s_methods[method].InputType),
            call.GetProperty("answer").GetString()!);
    }

    private static void Sort<T, TKey>(Google.Protobuf.Collections.RepeatedField<T> field, Func<T, TKey> key)
    {
        T[] sorted = [.. field.OrderBy(key)];
        field.Clear();
        field.AddRange(sorted);
    }
}
