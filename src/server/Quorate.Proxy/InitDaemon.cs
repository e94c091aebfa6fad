using System.Net.Sockets;
using System.Text;
using Quorate.Server.Logging;

namespace Quorate.Proxy;

/// <summary>Notifies systemd that the program is ready (sd_notify; spec 06 §11.4).</summary>
internal static class InitDaemon
{
    public static void Notify(EtcdLog log)
    {
        log.Info("notifying init daemon");
        string? path = Environment.GetEnvironmentVariable("NOTIFY_SOCKET");
        if (!string.IsNullOrEmpty(path) && !OperatingSystem.IsWindows())
        {
            try
            {
                using var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
                string place = path[0] == '@' ? "\0" + path[1..] : path;
                socket.SendTo(Encoding.ASCII.GetBytes("READY=1"), new UnixDomainSocketEndPoint(place));
            }
            catch (SocketException error)
            {
                log.Error("failed to notify systemd for readiness", ("error", error.Message));
                return;
            }
        }

        log.Info("successfully notified init daemon");
    }
}
