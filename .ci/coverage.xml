<!-- Settings of dotnet-coverage: the product's assemblies, without generated code. -->
<Configuration>
  <CodeCoverage>
    <ModulePaths>
      <Include>
        <ModulePath>.*/(Quorate\.[^/]*|etcd|etcdctl|etcdutl)\.dll$</ModulePath>
      </Include>
      <Exclude>
        <ModulePath>.*/[^/]*\.(Tests|Simulation|Fuzzing|Workload|WebWorkload)[^/]*\.dll$</ModulePath>
      </Exclude>
    </ModulePaths>
    <Sources>
      <Exclude>
        <Source>.*/obj/.*</Source>
      </Exclude>
    </Sources>
  </CodeCoverage>
</Configuration>
