using Grpc.Core;

namespace Quorate.Etcdctl.Output;

/// <summary>Formats the error of a call like etcd's tools (spec 07 §4.2).</summary>
internal static class ErrorText
{
    public static string Of(Exception error)
    {
        (StatusCode code, string text) = error switch
        {
            EtcdException etcd => (etcd.Code, etcd.Message),
            RpcException rpc => (rpc.StatusCode, rpc.Status.Detail),
            OperationCanceledException => (StatusCode.Cancelled, ""),
            _ => (StatusCode.OK, error.Message),
        };
        return code switch
        {
            StatusCode.OK => text,
            StatusCode.DeadlineExceeded => "context deadline exceeded",
            StatusCode.Cancelled => "context canceled",
            StatusCode.Unavailable when !text.StartsWith("etcdserver:", StringComparison.Ordinal) => "context deadline exceeded",
            _ when text.StartsWith("etcdserver: ", StringComparison.Ordinal) => text,
            _ => $"rpc error: code = {NameOf(code)} desc = {text}",
        };
    }

    private static string NameOf(StatusCode code) => code == StatusCode.Cancelled ? "Canceled" : code.ToString();
}
