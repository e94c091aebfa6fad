using System.ComponentModel;
using Quorate.Diagnostics.Logging;
using Quorate.Server.Hosting;

namespace Quorate.Server.Logging;

/// <summary>Opens the log that is configured in a server's settings.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class EtcdLogSettings
{
    extension(EtcdLog)
    {
        /// <summary>
        /// Opens the log that is configured in a server's settings. A separate thread writes its lines. Throws an <see
        /// cref="OptionsException"/> with etcd's message if the settings are invalid or an output cannot be opened.
        /// </summary>
        public static EtcdLog Open(EtcdOptions options)
        {
            options.ValidateLogging();
            if (options.Text("log-outputs").Length == 0)
            {
                throw new OptionsException(options.Locate("open sink \"\": open : no such file or directory", "log-outputs"));
            }

            LogRotation? rotation = options.Boolean("enable-log-rotation")
                ? LogRotation.Parse(options.Text("log-rotation-config-json")) : null;
            string level = options.Text("log-level") is { Length: > 0 } given ? given : "info";
            if (!Enum.TryParse(level, ignoreCase: true, out LogLevel lowest) || int.TryParse(level, out _))
            {
                throw new FlagException(options.Locate($"panic: unrecognized level: \"{level}\"", "log-level"));
            }

            if (options.Text("log-format") is not ("json" or "console"))
            {
                throw new OptionsException(options.Locate(
                    $"unknown log format: {options.Text("log-format")}, supported values json, console", "log-format"));
            }

            IReadOnlyList<string> names = options.List("log-outputs");
            ILogOutput[] outputs = names.Contains("/dev/null")
                ? [] : [.. names.Select(name => EtcdLog.Open(name, rotation, TimeProvider.System))];
            return new EtcdLog(lowest, outputs.Length == 0
                ? [] : [new QueuedOutput(outputs)], options.Text("log-format") == "console", TimeProvider.System);
        }
    }
}
