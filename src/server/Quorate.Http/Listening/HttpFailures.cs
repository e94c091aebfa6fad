using System.Net.Sockets;
using Quorate.Diagnostics.Supervision;

namespace Quorate.Http.Listening;

/// <summary>Reports the failures of HTTP requests in the same way for HTTP/1.1 and HTTP/2.</summary>
internal static class HttpFailures
{
    /// <summary>Gives an exception to the supervisor, unless it means a lost connection or a cancelled request.</summary>
    public static void Report(Supervisor supervisor, Exception error)
    {
        if (error is not (IOException or SocketException or OperationCanceledException or ObjectDisposedException))
        {
            supervisor.Report("http", error);
        }
    }
}
