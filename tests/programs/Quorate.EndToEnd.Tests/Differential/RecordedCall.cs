using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>
/// A unary call and its answer, as a line of a recording has them: the format is in README.md beside this file.
/// </summary>
/// <param name="Method">As "/etcdserverpb.KV/Put".</param>
/// <param name="User">Who called; null for nobody.</param>
/// <param name="Answer">What can be compared of the answer; "error" with code and text for a refusal.</param>
internal sealed record RecordedCall(string Method, string? User, IMessage Request, string Answer)
{
    private static readonly Dictionary<string, MethodDescriptor> s_methods = RpcReflection.Descriptor.Services
        .SelectMany(service => service.Methods).ToDictionary(method => $"/{method.Service.FullName}/{method.Name}");

    private static readonly JsonSerializerOptions s_options = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>What depends on time, size or the server's own numbers is not recorded.</summary>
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
                // 3.5 does not tell it.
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
