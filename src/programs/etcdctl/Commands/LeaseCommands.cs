using System.Threading.Channels;
using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Leasing;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;
using Quorate.Protocol;
using Quorate.Protocol.GoSyntax;

namespace Quorate.Etcdctl.Commands;

/// <summary>The commands "lease grant", "revoke", "timetolive", "list" and "keep-alive" (spec 07 §7.7).</summary>
internal static class LeaseCommands
{
    private static readonly Flag<bool> s_keys = Flag.Boolean("keys", "Also print the keys that are attached to the lease");

    public static readonly Flag<bool> Once = Flag.Boolean("once", "Renew the lease once, and exit");

    public static readonly IReadOnlyList<CtlCommand> All =
    [
        new("lease grant", "<ttl>",
            "Creates a lease with a time to live (TTL) in seconds. A TTL below the member's minimum, by default 2, is raised to "
            + "it",
            "etcdctl lease grant 60",
            _ => { }, GrantAsync),
        new("lease revoke", "<leaseID>", "Revokes a lease, and deletes the keys that are attached to it",
            "etcdctl lease revoke 32695410dcc0ca06", _ => { }, RevokeAsync),
        new("lease timetolive", "<leaseID> [options]", "Prints the granted and the remaining TTL of a lease",
            "etcdctl lease timetolive 32695410dcc0ca06 --keys",
            flags => flags.Add(s_keys),
            TimeToLiveAsync),
        new("lease list", "",
            "Lists the IDs of all leases. With authentication, it needs permission to read all their keys",
            "etcdctl lease list", _ => { }, ListAsync),
        new("lease keep-alive", "[options] <leaseID>",
            "Renews a lease until the command is stopped, the lease ends, or no member has renewed it for one TTL",
            "etcdctl lease keep-alive 32695410dcc0ca06",
            flags => flags.Add(Once), KeepAliveAsync),
    ];

    private static async Task<int> GrantAsync(CtlContext context)
    {
        if (context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments("lease grant command needs TTL argument");
        }

        if (!GoText.TryInt64(IntegerFlagUnit.Seconds.ToPlain(context.Arguments[0]), out long ttl, out string problem))
        {
            throw CommandException.BadArguments($"bad TTL ({problem})");
        }

        LeaseGrantResponse response;
        try
        {
            response = await context.CallAsync((calls, options) =>
                new Lease.LeaseClient(calls).LeaseGrantAsync(new LeaseGrantRequest { TTL = ttl }, options))
                .ConfigureAwait(false);
        }
        catch (EtcdException error)
        {
            throw new CommandException(ExitCodes.Error, $"failed to grant lease ({ErrorText.Of(error)})", error);
        }

        Printer printer = context.Printer;
        printer.Print(response.Header, () =>
            printer.Line($"lease {GoText.LeaseId(response.ID)} granted with TTL({response.TTL}s)"),
        json => json.Object(() =>
        {
            json.HeaderFields(response.Header);
            json.Name("ID").Raw($"{response.ID}");
            json.Name("TTL").Raw($"{response.TTL}");
            json.Name("Error").Text(response.Error);
        }),
        () =>
        {
            printer.HeaderFields(response.Header);
            printer.Field("ID", Id(printer, response.ID));
            printer.Field("TTL", response.TTL);
        });
        return ExitCodes.Success;
    }

    private static async Task<int> RevokeAsync(CtlContext context)
    {
        long id = IdOf(context, "lease revoke command needs 1 argument");
        LeaseRevokeResponse response;
        try
        {
            response = await context.CallAsync((calls, options) =>
                new Lease.LeaseClient(calls).LeaseRevokeAsync(new LeaseRevokeRequest { ID = id }, options))
                .ConfigureAwait(false);
        }
        catch (EtcdException error)
        {
            throw new CommandException(ExitCodes.Error, $"failed to revoke lease ({ErrorText.Of(error)})", error);
        }

        Printer printer = context.Printer;
        printer.Print(response, () => printer.Line($"lease {GoText.LeaseId(id)} revoked"), json =>
            json.Object(() => json.Header("header", response.Header)),
            () => printer.HeaderFields(response.Header));
        return ExitCodes.Success;
    }

    private static async Task<int> TimeToLiveAsync(CtlContext context)
    {
        long id = IdOf(context, "lease timetolive command needs lease ID as argument");
        bool withKeys = context.Flags.Get(s_keys);
        LeaseTimeToLiveResponse response = await CallAsync(context,
            (calls, options) => new Lease.LeaseClient(calls)
                .LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = id, Keys = withKeys }, options)).ConfigureAwait(false);
        Printer printer = context.Printer;
        printer.Print(response.Header, () =>
        {
            if (response.GrantedTTL == 0 && response.TTL == -1)
            {
                printer.Line($"lease {GoText.LeaseId(id)} already expired");
                return;
            }

            printer.Write($"lease {GoText.LeaseId(id)} granted with TTL({response.GrantedTTL}s), remaining({response.TTL}s)");
            IEnumerable<string> keys = response.Keys.Select(key => key.ToStringUtf8());
            printer.ExactLine(withKeys ? $", attached keys([{string.Join(' ', keys)}])" : "");
        },
        json => json.Object(() =>
        {
            json.HeaderFields(response.Header);
            json.Name("id").Raw($"{response.ID}");
            json.Name("ttl").Raw($"{response.TTL}");
            json.Name("granted-ttl").Raw($"{response.GrantedTTL}");
            json.Name("keys");
            if (response.Keys.Count == 0)
            {
                json.Raw("null");
            }
            else
            {
                json.Array(response.Keys, key => json.Raw($"\"{key.ToBase64()}\""));
            }
        }),
        () =>
        {
            printer.HeaderFields(response.Header);
            printer.Field("ID", Id(printer, response.ID));
            printer.Field("TTL", response.TTL);
            printer.Field("GrantedTTL", response.GrantedTTL);
            foreach (Google.Protobuf.ByteString key in response.Keys)
            {
                printer.QuotedField("Key", key.Span);
            }
        });
        return ExitCodes.Success;
    }

    private static async Task<int> ListAsync(CtlContext context)
    {
        LeaseLeasesResponse response = await CallAsync(context,
            (calls, options) => new Lease.LeaseClient(calls).LeaseLeasesAsync(new LeaseLeasesRequest(), options))
                .ConfigureAwait(false);
        Printer printer = context.Printer;
        printer.Print(response.Header, () =>
        {
            printer.Line($"found {response.Leases.Count} leases");
            foreach (LeaseStatus lease in response.Leases)
            {
                printer.Line($"{GoText.LeaseId(lease.ID)}");
            }
        },
        json => json.Object(() =>
        {
            json.HeaderFields(response.Header);
            json.Name("leases").Array(response.Leases, lease => json.Object(() => json.Name("id").Raw($"{lease.ID}")));
        }),
        () =>
        {
            printer.HeaderFields(response.Header);
            foreach (LeaseStatus lease in response.Leases)
            {
                printer.Field("ID", Id(printer, lease.ID));
            }
        });
        return ExitCodes.Success;
    }

    private static async Task<int> KeepAliveAsync(CtlContext context)
    {
        long id = IdOf(context, "lease keep-alive command needs lease ID as argument");
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        try
        {
            if (context.Flags.Get(Once))
            {
                LeaseKeepAliveResponse only = await client.RenewLeaseOnceAsync(id).ConfigureAwait(false);
                PrintRenewal(context.Printer, only.TTL > 0 ? only
                    : throw new CommandException(ExitCodes.BadConnection, EtcdErrors.LeaseNotFound.Message));
                return ExitCodes.Success;
            }

            await KeepAsync(context, client, id).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            await Console.Error.WriteLineAsync("Warning: the lease counts as expired, because no member has renewed it in time")
                .ConfigureAwait(false);
        }
        catch (EtcdException error)
        {
            throw new CommandException(ExitCodes.BadConnection, ErrorText.Of(error), error);
        }

        if (context.Printer.IsSimple)
        {
            context.Printer.Line($"lease {GoText.LeaseId(id)} expired or revoked.");
        }

        return ExitCodes.Success;
    }

    /// <summary>
    /// Renews a lease three times per TTL, as Go's etcdctl does, and prints the responses until the lease is gone. It gives up
    /// after one TTL without a renewal, because members that it cannot reach may then let the lease expire.
    /// </summary>
    /// <exception cref="OperationCanceledException">No member has renewed the lease in time.</exception>
    private static async Task KeepAsync(CtlContext context, EtcdClient client, long id)
    {
        // The TTL is unknown until the first response. Go's etcdctl waits for that a second longer than for a connection.
        double wait = Math.Max(client.Options.ConnectTimeout.TotalMilliseconds + 1000, context.CommandTimeout.TotalMilliseconds);
        using var limit = new CancellationTokenSource((int)Math.Min(wait, int.MaxValue));
        LeaseKeepAliveResponse response = await RenewFirstAsync(client, id, limit.Token).ConfigureAwait(false);
        if (response.TTL <= 0)
        {
            return;
        }

        // If printing blocks, as on a pipe that nobody reads, the oldest responses are dropped and the renewals continue.
        var responses = Channel.CreateBounded<LeaseKeepAliveResponse>(
            new BoundedChannelOptions(capacity: 16) { FullMode = BoundedChannelFullMode.DropOldest });
        KeptLease lease = client.Connection.Leases.Keep(id, TimeSpan.FromSeconds(response.TTL),
            client.Options.TimeProvider.GetTimestamp(), new() { TrustedPart = 1, RenewalsPerTtl = 3, Responses = responses });
        using CancellationTokenRegistration ending =
            lease.End.Token.Register(() => responses.Writer.TryComplete(new OperationCanceledException()));
        await foreach (LeaseKeepAliveResponse next in responses.Reader.ReadAllAsync().Prepend(response)
            .TakeWhile(next => next.TTL > 0).ConfigureAwait(false))
        {
            PrintRenewal(context.Printer, next);
        }
    }

    /// <summary>
    /// Renews the lease once, and retries for as long as the errors are transient. The response has the TTL, from which the
    /// interval of the later renewals follows.
    /// </summary>
    private static async Task<LeaseKeepAliveResponse> RenewFirstAsync(EtcdClient client, long id, CancellationToken cancellation)
    {
        var backoff = new Backoff(client.Options.TimeProvider);
        while (true)
        {
            try
            {
                return await client.RenewLeaseOnceAsync(id, cancellation).ConfigureAwait(false);
            }
            catch (EtcdException error) when (error.IsTransient)
            {
                await backoff.PauseAsync(cancellation).ConfigureAwait(false);
            }
        }
    }

    private static void PrintRenewal(Printer printer, LeaseKeepAliveResponse response) => printer.Print(response.Header,
        () => printer.Line($"lease {GoText.LeaseId(response.ID)} keepalived with TTL({response.TTL})"),
        json => json.Object(() =>
        {
            json.HeaderFields(response.Header);
            json.Name("ID").Raw($"{response.ID}");
            json.Name("TTL").Raw($"{response.TTL}");
        }),
        () =>
        {
            printer.HeaderFields(response.Header);
            printer.Field("ID", Id(printer, response.ID));
            printer.Field("TTL", response.TTL);
        });

    private static async Task<T> CallAsync<T>(CtlContext context, Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> call)
    {
        try
        {
            return await context.CallAsync(call, isRead: true).ConfigureAwait(false);
        }
        catch (EtcdException error)
        {
            throw new CommandException(ExitCodes.BadConnection, ErrorText.Of(error), error);
        }
    }

    private static object Id(Printer printer, long id) => printer.IsHex ? GoText.LeaseId(id) : id;

    private static long IdOf(CtlContext context, string missing)
    {
        if (context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments(missing);
        }

        return GoText.TryHexInt64(context.Arguments[0], out long id, out string error)
            ? id
            : throw CommandException.BadArguments($"bad lease ID arg ({error}), expecting ID in Hex");
    }
}
