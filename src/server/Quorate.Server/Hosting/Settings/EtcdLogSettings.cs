using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Settings;
using Quorate.Server.Hosting.Flags;

namespace Quorate.Server.Hosting.Settings;

/// <summary>Opens the log that is configured in a server's settings.</summary>
internal static class EtcdLogSettings
{
    extension(EtcdLog)
    {
        /// <summary>
        /// Opens the log that is configured in a server's settings. A separate thread writes its lines. Throws an
        /// <see cref="OptionsException"/> with etcd's message if the settings are invalid or an output cannot be opened.
        /// </summary>
        public static EtcdLog Open(EtcdOptions options)
        {
            new OptionsValidator(options).ValidateLogging();
            LoggingFlags flags = options.Logging;
            if (flags.Outputs.Text.Length == 0)
            {
                throw new OptionsException(options.Locate("open sink \"\": open : no such file or directory", flags.Outputs));
            }

            LogRotation? rotation = flags.EnableRotation.Value ? LogRotation.Parse(flags.RotationConfig.Value) : null;
            string level = flags.Level.Value is { Length: > 0 } given ? given : flags.Level.Fallback;
            if (!Enum.TryParse(level, ignoreCase: true, out LogLevel lowest) || int.TryParse(level, out _))
            {
                throw new FlagException(options.Locate($"panic: unrecognized level: \"{level}\"", flags.Level));
            }

            string format = flags.Format.Value;
            if (format is not ("json" or "console"))
            {
                throw new OptionsException(
                    options.Locate($"unknown log format: {format}, supported values json, console", flags.Format));
            }

            IReadOnlyList<string> names = flags.Outputs.Value.Contains("/dev/null") ? [] : flags.Outputs.Value;
            ILogOutput[] outputs = [.. names.Select(name => EtcdLog.Open(name, rotation, TimeProvider.System))];
            ILogOutput[] queued = outputs.Length == 0 ? [] : [new QueuedOutput(outputs)];
            return new EtcdLog(lowest, queued, isConsole: format == "console", TimeProvider.System);
        }
    }
}
