using System.Globalization;
using Quorate.Simulation.Reporting;
using Quorate.Simulation.Runs;

const string Usage = """
    usage:
      --seeds N [--first-seed S]       Run N simulations, one per seed. By default the first seed is random and is printed.
      --minutes M [--first-seed S]     Run simulations with consecutive seeds for M minutes.
          --until-found                Stop at the first seed that fails, and do not reduce its faults.
      --seed S                         Run the simulation for one seed, with these options:
          --only F,F                   Inject only the faults with these numbers, as a failure report lists them, or "none".
          --for SECONDS                Inject faults for this many virtual seconds.
          --trace                      Print one line per event.
          --picture FILE.svg           Draw the run as a timeline.
          --twice                      Run the seed twice, and check that both runs are identical.
      --locks                          With any of the above: short runs with only the clients of locks and elections.
      --memory                         With any of the above: runs that fill members with unequal and changing memory.
      --calls [--minutes M] [--first-seed S]
                                       Make each file system call of a member fail once, in each possible way.
                                       With --minutes, fail randomly chosen calls for M minutes of processor time.
      --call NUMBER,FAILURE [--trace]  Make the file system call with this number fail in the given way, such as NoSpace.
    """;

var words = new Queue<string>(args);
var options = new RunOptions(0);
int seeds = 0, first = Random.Shared.Next(1, 1_000_000_000);
double minutes = 0;
bool isTwice = false, isEveryCall = false, stopsAtFailure = false;
string? picture = null;
int Number() => int.Parse(words.Dequeue(), CultureInfo.InvariantCulture);
while (words.TryDequeue(out string? word))
{
    switch (word)
    {
        case "--seeds" when words.Count > 0:
            seeds = Number();
            break;
        case "--minutes" when words.Count > 0:
            minutes = double.Parse(words.Dequeue(), CultureInfo.InvariantCulture);
            break;
        case "--first-seed" when words.Count > 0:
            first = Number();
            break;
        case "--seed" when words.Count > 0:
            options = options with { Seed = Number() };
            break;
        case "--only" when words.Count > 0:
            options = options with
            {
                Only = words.Dequeue() is var faults && faults == "none" ? new HashSet<int>()
                    : faults.Split(',').Select(int.Parse).ToHashSet(),
            };
            break;
        case "--for" when words.Count > 0:
            options = options with { Seconds = Number() };
            break;
        case "--trace":
            options = options with { Lines = Console.Out };
            break;
        case "--picture" when words.Count > 0:
            picture = words.Dequeue();
            break;
        case "--twice":
            isTwice = true;
            break;
        case "--locks":
            options = options with { OnlyLocks = true };
            break;
        case "--memory":
            options = options with { FillsMemory = true };
            break;
        case "--calls":
            isEveryCall = true;
            break;
        case "--call" when words.Count > 0:
            options = options with { Seed = 1, Failing = FailingCall.Parse(words.Dequeue()) };
            break;
        case "--until-found":
            stopsAtFailure = true;
            break;
        default:
            Console.Error.WriteLine(Usage);
            return 2;
    }
}

if (options.Seed != 0)
{
    return Replay.Run(options, picture, isTwice);
}

if (isEveryCall)
{
    return new EveryCall(first, minutes > 0 ? TimeSpan.FromMinutes(minutes) : TimeSpan.MaxValue).Run() == 0 ? 0 : 1;
}

var batch = new Batch(options, first, seeds > 0 ? seeds : minutes > 0 ? int.MaxValue : 20,
    minutes > 0 ? TimeSpan.FromMinutes(minutes) : TimeSpan.MaxValue, stopsAtFailure);
return batch.Run() == 0 ? 0 : 1;
