namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>Sets up Debian's Patroni with one PostgreSQL server.</summary>
internal static class Patroni
{
    public const string LeaderKey = "/service/demo/leader";

    /// <summary>Writes the configuration into a directory, and returns the command that starts Patroni.</summary>
    /// <param name="address">The address on which Patroni and PostgreSQL listen.</param>
    /// <param name="etcd3">The settings of the section "etcd3", separated by commas.</param>
    /// <param name="isVersion4">Whether to run the release that .ci/interop has unpacked, instead of the installed one.</param>
    public static async Task<string[]> ConfigureAsync(string directory, string address, string etcd3, string name = "one",
        bool isVersion4 = false)
    {
        string? postgres = Directory.Exists("/usr/lib/postgresql") ? Directory.GetDirectories("/usr/lib/postgresql").Max() : null;
        Needs.Require(postgres is not null && File.Exists("/usr/bin/patroni"),
            "Debian's patroni and postgresql are not installed");
        Needs.Require(Environment.UserName == "root", "PostgreSQL runs as its own user: only root can start it so");
        string file = Path.Combine(Directory.CreateDirectory(directory).FullName, "patroni.yml");

        // With mmap, a PostgreSQL that is killed leaves nothing in /dev/shm.
        await File.WriteAllTextAsync(file, $$"""
            scope: demo
            name: {{name}}
            restapi: { listen: '{{address}}:8008', connect_address: '{{address}}:8008' }
            etcd3: { {{etcd3}} }
            watchdog: { mode: 'off' }
            bootstrap:
              dcs: { ttl: 45, loop_wait: 2, retry_timeout: 20 }
              initdb: [ { encoding: UTF8 }, no-sync ]
            postgresql:
              pg_hba: [ local all all trust, host all all samehost trust, host replication all samehost trust ]
              listen: '{{address}}:5432'
              connect_address: '{{address}}:5432'
              data_dir: {{directory}}/data
              bin_dir: {{postgres}}/bin
              pgpass: {{directory}}/pgpass
              authentication:
                superuser: { username: postgres, password: secret }
                replication: { username: copy, password: secret }
              parameters: { unix_socket_directories: {{directory}}, fsync: 'off', dynamic_shared_memory_type: mmap }
            """);
        string program = "/usr/bin/patroni";
        if (isVersion4)
        {
            // The checkout may be closed to the user postgres. Python finds the package beside its program.
            string unpacked = $"{Programs.Root}/artifacts/patroni/files/usr";
            Needs.Require(Directory.Exists(unpacked), "Patroni 4 is not unpacked");
            await Command.OutputAsync("cp", ["-r", $"{unpacked}/lib/python3/dist-packages", $"{directory}/program"]);
            File.Copy($"{unpacked}/bin/patroni", program = $"{directory}/program/start");
        }

        await Command.OutputAsync("chown", ["-R", "postgres", directory]);

        // setpriv execs Patroni, so signals reach Patroni itself.
        return ["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "--reset-env", program, file];
    }
}
