using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Grpc.Core;
using Quorate.Admin.Plans;
using Quorate.Client.Connections;

namespace Quorate.WebConsole;

/// <summary>The errors that the pages get, in the form of the JSON gateway's streams.</summary>
internal static class ConsoleErrors
{
    public static EtcdException NotFound() => new(StatusCode.NotFound, "Not Found");

    public static EtcdException ReadOnly() => new(StatusCode.PermissionDenied, "this console is read-only");

    /// <summary>
    /// Whether an error is caused by the cluster or the request, and so is shown on the page. Any other error is left to the
    /// program that serves the console.
    /// </summary>
    public static bool IsForPage(Exception error) =>
        error is EtcdException or RpcException or PlanStoppedException or ArgumentException or FormatException or JsonException;

    public static byte[] ToLine(Exception error)
    {
        EtcdException known = error switch
        {
            EtcdException etcd => etcd,
            RpcException rpc => CallFailure.Explain(rpc, isRead: true),
            _ => new EtcdException(StatusCode.InvalidArgument, error.Message),
        };
        string message = known.Advice is null ? known.Message : $"{known.Message} ({known.Advice})";
        var fields = new JsonObject { ["code"] = (int)known.Code, ["message"] = message };
        if (error is NotRelayedException)
        {
            fields["unsent"] = true;
        }

        return Encoding.UTF8.GetBytes(new JsonObject { ["error"] = fields }.ToJsonString() + "\n");
    }
}
