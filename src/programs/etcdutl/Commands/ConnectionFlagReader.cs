using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Protocol.Transport.Proxies;
using Quorate.Tools;

namespace Quorate.Etcdutl.Commands;

/// <summary>
/// Reads etcdctl's connection flags and variables for a command that may run unattended. Go's etcdutl has none of these flags, so
/// like all flags that only Quorate has, they override their variables.
/// </summary>
internal static class ConnectionFlagReader
{
    /// <param name="environment">Returns the value of a variable such as ETCDCTL_PASSWORD. Flags take precedence.</param>
    /// <exception cref="CommandException">The flags contradict each other, or name files that cannot be read.</exception>
    public static async Task<EtcdClientOptions> ReadAsync(FlagSet flags, Func<string, string?> environment,
        CommandLifetime lifetime = CommandLifetime.Short)
    {
        // --discovery-srv takes precedence over other endpoints. Its variable is therefore ignored if the command line names the
        // cluster, or the command could go to another cluster than the user has asked for.
        string? overruled = flags.IsSet(ConnectionFlags.EndpointUrls) || flags.IsSet(ConnectionFlags.ProfileFile)
            ? ConnectionFlags.DiscoverySrv.Name : null;
        foreach (FlagSet.Flag flag in ConnectionFlags.Define().Where(flag => !flags.IsSet(flag.Name) && flag.Name != overruled))
        {
            string variable = ConnectionFlags.Variable(flag.Name);
            if (environment(variable) is not { Length: > 0 } value || ConnectionFlags.YieldsToProfile(flags, flag))
            {
                continue;
            }

            if (flags.Accepts(flag.Name, value))
            {
                flags.Set(flag.Name, value);
                continue;
            }

            // etcdctl ignores a variable with an invalid value. For times and sizes a warning is enough, but an invalid boolean
            // is refused, because booleans decide whether TLS is used and verified.
            string problem = $"the variable {variable} has the value {GoText.Quote(value)}, which --{flag.Name} does not take";
            if (flag.Kind == FlagSet.Kind.Boolean)
            {
                throw CommandException.BadArguments(problem);
            }

            await Console.Error.WriteLineAsync($"Warning: {problem}").ConfigureAwait(false);
        }

        var connection = new ConnectionFlags(flags, WebProxies.FromEnvironment((_, _) => { }), () =>
            throw CommandException.BadArguments("the user has no password: set the variable ETCDCTL_PASSWORD, or --password"));
        EtcdClientOptions options = connection.ToOptions(await connection.FindEndpointsAsync().ConfigureAwait(false));
        return connection.Following(options, lifetime, environment);
    }
}
